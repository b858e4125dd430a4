"""A Maven project that depends on the Java library, as its README describes."""

import re

from tests.support import java

README = (java.LIBRARY / "README.md").read_text()
DEPENDENCY, REPOSITORIES = re.findall(r"(?ms)^```xml\n(.*?)^```$", README)
SETTINGS = """<settings><localRepository>{}</localRepository><mirrors><mirror>
<id>debian</id><mirrorOf>*,!coordd</mirrorOf><url>file:///usr/share/maven-repo</url></mirror></mirrors></settings>"""
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>billing</artifactId><version>1</version>
<properties><maven.compiler.release>17</maven.compiler.release></properties><dependencies>{}</dependencies>{}</project>"""
