"""A Maven project that depends on the Java library, as its README describes."""

import re

from tests.support import java

README = (java.LIBRARY / "README.md").read_text()
DEPENDENCY, REPOSITORIES = re.findall(r"(?ms)^```xml\n(.*?)^```$", README)
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>billing</artifactId><version>1</version>
<properties><maven.compiler.release>17</maven.compiler.release></properties><dependencies>{}</dependencies>{}
<build><plugins><plugin><artifactId>maven-compiler-plugin</artifactId><version>3.10.1</version></plugin></plugins></build>
</project>"""
