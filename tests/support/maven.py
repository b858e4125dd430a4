"""Maven projects that depend on the Java library or the Spring Boot starter, as their READMEs describe."""

import os
import re
import subprocess
from pathlib import Path

from tests.support import java
from tests.support.cache import CACHE, digest, once
from tests.support.node import TOP

README = (java.LIBRARY / "README.md").read_text()
DEPENDENCY, REPOSITORIES = re.findall(r"(?ms)^```xml\n(.*?)^```$", README)
POM = """<project><modelVersion>4.0.0</modelVersion><groupId>example</groupId><artifactId>billing</artifactId><version>1</version>
<properties><maven.compiler.release>17</maven.compiler.release></properties><dependencies>{}</dependencies>{}
<build><plugins><plugin><artifactId>maven-compiler-plugin</artifactId><version>3.10.1</version></plugin></plugins></build>
</project>"""
SPRING_PROJECT = TOP / "tests/deploy/spring"
SPRING_POM = (SPRING_PROJECT / "pom.xml").read_text()
SPRING_VERSIONS = {"4": ("4.2.0", "5.1.0", "7.10.1"), "3.5": ("3.5.9", "4.3.0", "6.10.0")}


def spring_pom(boot: str) -> str:
    """Returns the applications' POM with the versions of Boot, Spring Cloud and ShedLock for this release line."""
    pom = SPRING_POM
    for newest, wanted in zip(SPRING_VERSIONS["4"], SPRING_VERSIONS[boot]):
        assert f">{newest}<" in pom, "update SPRING_VERSIONS"
        pom = pom.replace(f">{newest}<", f">{wanted}<")
    return pom


def spring_class_path() -> str:
    """Returns the jars of all frameworks that the starter supports."""
    def download(directory: Path) -> None:
        for boot in SPRING_VERSIONS:
            (directory / "pom.xml").write_text(spring_pom(boot))
            subprocess.run(["mvn", "--batch-mode", "--quiet", "-PFull", f"-Dmaven.repo.local={directory}/repository",
                            "dependency:build-classpath", f"-Dmdep.outputFile=jars-{boot}"],
                           cwd=directory, env=os.environ | {"MAVEN_OPTS": " ".join(java.QUICK)}, timeout=900, check=True)

    directory = once(CACHE / "spring" / digest(SPRING_POM, SPRING_VERSIONS, CACHE), download)
    return ":".join((directory / f"jars-{boot}").read_text() for boot in SPRING_VERSIONS)
