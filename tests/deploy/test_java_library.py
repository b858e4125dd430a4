"""Maven projects outside the checkout use the Java library and the Spring Boot starter, as their READMEs describe."""

import fcntl
import re
import shutil
import subprocess
import zipfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.deploy.spring.checks import check_bare, check_eureka, check_full, check_gateway
from tests.support import java
from tests.support.cache import CACHE
from tests.support.installed_library import node, run  # noqa: F401
from tests.support.maven import DEPENDENCY, POM, README, REPOSITORIES, SPRING_PROJECT, spring_pom
from tests.support.node import TOP

pytestmark = pytest.mark.skipif(bool(java.missing()) or not shutil.which("mvn"), reason="this test needs JDK 17, JUnit and Maven")

SCRIPT = "deploy/release/java.sh"
LOCAL_REPOSITORY = CACHE / "maven"
MAVEN_OPTS = " ".join([*java.QUICK, f"-Dmaven.repo.local={LOCAL_REPOSITORY}"])
STARTER_README = (TOP / "api/clients/spring/README.md").read_text()
# The first Maven profile is also the name of the application's class.
CHECKS = {"Bare": check_bare, "Full": check_full, "Full,Eureka": check_eureka, "Gateway": check_gateway}


def maven(directory, *arguments):
    run("mvn", "--batch-mode", "--quiet", *arguments, cwd=directory, MAVEN_OPTS=MAVEN_OPTS)


def from_a_repository_folder(project):
    run("bash", TOP / SCRIPT, ".", cwd=project, MAVEN_OPTS=MAVEN_OPTS)
    for page, member in (README, "coordd/Client"), (STARTER_README, "coordd/spring/CoorddLockProvider"):
        folder = project / re.search(r"`(repository/.*?)`", page)[1]
        folder.mkdir(parents=True)
        stem = f"{folder.parent.name}-{folder.name}"
        for path in project.glob(f"{stem}*"):
            shutil.copy(path, folder)
        for suffix, extension in ("sources", "java"), ("javadoc", "html"):
            with zipfile.ZipFile(folder / f"{stem}-{suffix}.jar") as archive:
                assert f"{member}.{extension}" in archive.namelist()
    return REPOSITORIES


def from_a_git_url(project):
    origin = project / "origin"
    shutil.copytree(TOP / "api/clients", origin / "api/clients", ignore=shutil.ignore_patterns("build", "typescript", "python"))
    for arguments in "init", "add .", "commit --no-gpg-sign -m library", f"clone {origin.as_uri()} ../clone":
        run("git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments.split(), cwd=origin)
    maven(project / "clone", *re.search("`mvn (.*?)`", STARTER_README)[1].split())
    return ""


@contextmanager
def installed(install: Callable[[Path], str], directory: Path) -> Iterator[str]:
    """Yields the repositories for a POM. The local repository keeps Maven's plugins between runs, but not our packages."""
    LOCAL_REPOSITORY.mkdir(parents=True, exist_ok=True)
    with open(LOCAL_REPOSITORY / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(LOCAL_REPOSITORY / "coordd", ignore_errors=True)
        yield install(directory)


def executable_jar(project: Path, profiles: str, boot: str, repositories: str) -> Path:
    directory, name = project / f"{profiles.replace(',', '-')}-{boot}", profiles.split(",")[0]
    (directory / "src/main/java").mkdir(parents=True)
    (directory / "repository").symlink_to(project / "repository")
    dependency = STARTER_README.split("```xml")[1].split("```")[0]
    pom = spring_pom(boot).replace("<!-- STARTER -->", f"<dependencies>{dependency}</dependencies>{repositories}")
    (directory / "pom.xml").write_text(pom)
    source = (SPRING_PROJECT / f"{name}.java").read_text()
    if boot != "4":
        source = re.sub(r".*// Boot 4\n|<DistributedLock>", "", source)
    (directory / f"src/main/java/{name}.java").write_text(source)
    maven(directory, f"-P{profiles}", "package")
    return directory / "target/billing-1.jar"


@pytest.mark.parametrize(("install", "applications"), [
    (from_a_repository_folder, [("Full", "4")]),
    pytest.param(from_a_repository_folder, [("Full", "3.5")], marks=pytest.mark.campaign),
    pytest.param(from_a_git_url, [("Bare", "4"), ("Gateway", "4")], marks=pytest.mark.campaign),
    pytest.param(from_a_git_url, [("Full,Eureka", "4"), ("Full,Eureka", "3.5"), ("Bare", "3.5"), ("Gateway", "3.5")],
                 marks=pytest.mark.campaign)])
def test_a_plain_project_and_spring_applications_work(install, applications, tmp_path, takes_a_lock):
    with installed(install, tmp_path) as repositories:
        check_plain_project(tmp_path, repositories, takes_a_lock)
        jars = [(CHECKS[profiles], executable_jar(tmp_path, profiles, boot, repositories)) for profiles, boot in applications]
    for check, jar in jars:
        check(jar, jar.parent)


def check_plain_project(tmp_path, repositories, takes_a_lock):
    (tmp_path / "pom.xml").write_text(POM.format(DEPENDENCY, repositories))
    (tmp_path / "src/main/java").mkdir(parents=True)
    (tmp_path / "src/main/java/Main.java").write_text(re.search(r"(?ms)^```java\n(.*?)^```$", README)[1])
    maven(tmp_path, "compile")
    (jar,) = (LOCAL_REPOSITORY / "coordd/coordd").rglob("*.jar")
    with zipfile.ZipFile(jar) as archive:
        assert archive.read("META-INF/LICENSE") == (TOP / "LICENSE").read_bytes()
    takes_a_lock("java", *java.QUICK, "--module-path", jar, "--add-modules", "coordd", "-cp", "target/classes", "Main")


def test_a_pom_with_another_version_is_not_packaged(tmp_path):
    for name in SCRIPT, "api/clients/java/pom.xml":
        (tmp_path / name).parent.mkdir(parents=True)
        shutil.copy(TOP / name, tmp_path / name)
    (tmp_path / "CMakeLists.txt").write_text("project(coordd VERSION 3.3.0)\n")
    done = subprocess.run(["bash", SCRIPT, "."], cwd=tmp_path, capture_output=True, text=True, timeout=120)
    assert done.returncode == 1 and "set the version in api/clients/java/pom.xml" in done.stderr, done
