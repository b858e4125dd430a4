"""A Maven project outside the checkout takes a lock with the Java library, as its README describes."""

import fcntl
import re
import shutil
import subprocess
import zipfile

import pytest

from tests.support import java
from tests.support.cache import CACHE
from tests.support.installed_library import node, run  # noqa: F401
from tests.support.maven import DEPENDENCY, POM, README, REPOSITORIES
from tests.support.node import TOP

pytestmark = pytest.mark.skipif(bool(java.missing()) or not shutil.which("mvn"), reason="this test needs JDK 17, JUnit and Maven")

SCRIPT = "deploy/release/java.sh"
LOCAL_REPOSITORY = CACHE / "maven"


@pytest.fixture(autouse=True)
def without_an_installed_library():
    """The local repository keeps Maven's plugins between runs, but each case must install the library itself."""
    LOCAL_REPOSITORY.mkdir(parents=True, exist_ok=True)
    with open(LOCAL_REPOSITORY / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        shutil.rmtree(LOCAL_REPOSITORY / "coordd", ignore_errors=True)
        yield


def maven(directory, *arguments):
    run("mvn", "--batch-mode", "--quiet", f"-Dmaven.repo.local={LOCAL_REPOSITORY}", *arguments, cwd=directory,
        MAVEN_OPTS=" ".join(java.QUICK))


def from_a_repository_folder(project):
    folder = project / re.search(r"`(repository/.*?)`", README)[1]
    folder.mkdir(parents=True)
    run("bash", TOP / SCRIPT, ".", cwd=folder)
    for suffix, member in ("sources", "coordd/Client.java"), ("javadoc", "coordd/Client.html"):
        with zipfile.ZipFile(folder / f"coordd-{folder.name}-{suffix}.jar") as archive:
            assert member in archive.namelist()
    return REPOSITORIES


def from_a_git_url(project):
    origin = project / "origin"
    shutil.copytree(java.LIBRARY, origin / "api/clients/java", ignore=shutil.ignore_patterns("build"))
    for arguments in "init", "add .", "commit --no-gpg-sign -m library", f"clone {origin.as_uri()} ../clone":
        run("git", "-c", "user.name=Test", "-c", "user.email=test@example.org", *arguments.split(), cwd=origin)
    maven(project, "-f", "clone/api/clients/java", "install")
    return ""


@pytest.mark.parametrize("install", [from_a_repository_folder, from_a_git_url])
def test_a_maven_project_takes_a_lock(install, tmp_path, takes_a_lock):
    (tmp_path / "pom.xml").write_text(POM.format(DEPENDENCY, install(tmp_path)))
    (tmp_path / "src/main/java").mkdir(parents=True)
    (tmp_path / "src/main/java/Main.java").write_text(re.search(r"(?ms)^```java\n(.*?)^```$", README)[1])
    maven(tmp_path, "compile")
    (jar,) = (LOCAL_REPOSITORY / "coordd").rglob("*.jar")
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
