"""The documented installation lines work with the newest npm, pip, Go and Maven, and with the oldest npm.

Each case runs the lines in a new project, and then takes a lock. test_installation_lines.py uses Debian's own tools.
"""

import re
import shutil
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.clients.driver import environment
from tests.clients.drivers.register_typescript import compiler
from tests.support import go, pip
from tests.support.bare_system import VERSION
from tests.support.installed_library import node, program, run  # noqa: F401
from tests.support.maven import DEPENDENCY, POM, REPOSITORIES
from tests.support.node import TOP
from tests.support.npm import PINNED_AT
from tests.support.package_managers import NPM, PIP, path_with_maven, path_with_npm, search_path
from tests.support.toolchains import directory_of

CLIENTS = TOP / "api/clients"
TakesALock = Callable[..., None]
GIT = {f"GIT_{role}_{field}": value for role in ("AUTHOR", "COMMITTER")
       for field, value in (("NAME", "Test"), ("EMAIL", "test@example.org"))}
NPM_SETTINGS = {"npm_config_before": PINNED_AT, "npm_config_prefer_offline": "true", "npm_config_audit": "false",
                "npm_config_update_notifier": "false"}
# The folder of each page, and the pattern of its lines.
NPM_LINES = {"overview": (".", r"(?<=```bash\n)npm [^`]*"), "checkout": ("typescript", r"(?<=checkout \| `)[^`]*"),
             "git": ("typescript", r"(?<=repository \| `)[^`]*"), "archive": ("typescript", r"(?<=release \| `)[^`]*")}
NPM_IN_CI = ("overview", "newest"), ("git", "newest"), ("archive", "newest"), ("archive", "oldest")


def documented(folder: str, pattern: str) -> str:
    found = re.search(pattern, (CLIENTS / folder / "README.md").read_text(encoding="utf-8"))
    assert found, f"the README of {folder} has no {pattern}"
    return found[0]


def shell(lines: str, project: Path, **variables: str) -> str:
    """Runs the lines with their placeholders pointing to the project's clone. Returns their output, including warnings."""
    lines = re.sub("/path/to/coordd|/REPOSITORY", "${PWD}/CHECKOUT", lines)
    done = subprocess.run(["bash", "-ec", lines], cwd=project, env=environment(**GIT, **variables), text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=600, check=False)
    assert done.returncode == 0, done.stdout
    return done.stdout


def clone(project: Path, library: str) -> None:
    """Creates the repository CHECKOUT with one library, including its uncommitted changes."""
    built = shutil.ignore_patterns("node_modules", "dist", "build", "target", "*.tgz", "*.egg-info", "__pycache__")
    shutil.copytree(CLIENTS / library, project / "CHECKOUT/api/clients" / library, ignore=built)
    shell("git init; git add .; git commit --no-gpg-sign -m library", project / "CHECKOUT")


@pytest.fixture(scope="module")
def release(tmp_path_factory: pytest.TempPathFactory) -> Path:
    directory = tmp_path_factory.mktemp("release")
    run("bash", TOP / "deploy/release/libraries.sh", ".", compiler(), cwd=directory)
    return directory


@pytest.mark.parametrize("source, age", [
    pytest.param(source, age, marks=() if (source, age) in NPM_IN_CI else pytest.mark.campaign)
    for source in NPM_LINES for age in NPM])
def test_npm(source: str, age: str, tmp_path: Path, takes_a_lock: TakesALock, request: pytest.FixtureRequest) -> None:
    path = path_with_npm(age)
    if source == "archive":
        shutil.copy(request.getfixturevalue("release") / f"coordd-{VERSION}.tgz", tmp_path)
    else:
        clone(tmp_path, "typescript")
        shell(documented("typescript", "git branch npm .*"), tmp_path / "CHECKOUT")
    (tmp_path / "package.json").write_text("{}")
    output = shell(f"npm --version\n{documented(*NPM_LINES[source])}", tmp_path, PATH=path, **NPM_SETTINGS)
    assert NPM[age] in output.splitlines()
    assert source != "archive" or "install scripts" not in output, output
    (tmp_path / "main.mjs").write_text(program("ts"))
    takes_a_lock("node", "main.mjs", PATH=path)


@pytest.mark.campaign
@pytest.mark.parametrize("source", ["overview", "checkout", "git", "wheel"])
def test_pip(source: str, tmp_path: Path, takes_a_lock: TakesALock, release: Path) -> None:
    path = search_path(tmp_path / "venv/bin", directory_of("python", "newest"))
    clone(tmp_path, "python")
    lines = {"overview": documented(".", "pip install .*"), "checkout": "cd CHECKOUT; " + documented("python", "pip install .*"),
             "git": documented("python", r"pip install .*git\+.*"), "wheel": f"pip install {release}/*.whl"}[source]
    shell(f"python3 -m venv venv; pip install pip=={PIP}; {lines}", tmp_path, PATH=path,
          PIP_BUILD_CONSTRAINT=pip.CONSTRAINTS.as_uri())
    takes_a_lock(tmp_path / "venv/bin/python", "-c", program("python"))


@pytest.mark.campaign
def test_go(tmp_path: Path, takes_a_lock: TakesALock) -> None:
    path = search_path(directory_of("go", "newest"))
    clone(tmp_path, "go")
    (tmp_path / "main.go").write_text(program("go"))
    lines = documented(".", "go mod edit .*")
    assert lines == documented("go", "go mod edit .*")
    shell(f"unset GOROOT; go mod init billing; {lines}; go build", tmp_path, PATH=path, **go.VARIABLES)
    takes_a_lock("./billing")


@pytest.mark.campaign
@pytest.mark.parametrize("source", ["checkout", "release"])
def test_maven(source: str, tmp_path: Path, takes_a_lock: TakesALock) -> None:
    path = path_with_maven()
    if source == "checkout":
        clone(tmp_path, "java")
        lines = documented(".", "mvn -f .*")
    else:
        folder = documented("java", "repository/coordd/[^`]*")
        (tmp_path / folder).mkdir(parents=True)
        run("bash", TOP / "deploy/release/java.sh", folder, cwd=tmp_path, MAVEN_OPTS=f"-Dmaven.repo.local={tmp_path}/build")
        lines = ""
    (tmp_path / "pom.xml").write_text(POM.format(DEPENDENCY, REPOSITORIES if source == "release" else ""))
    (tmp_path / "src/main/java").mkdir(parents=True)
    (tmp_path / "src/main/java/Main.java").write_text(documented("java", r"(?s)(?<=```java\n).*?(?=```)"))
    shell(f"{lines}\nmvn compile", tmp_path, PATH=path, MAVEN_OPTS=f"-Dmaven.repo.local={tmp_path}/local")
    jar = f"local/coordd/coordd/{VERSION}/coordd-{VERSION}.jar"
    takes_a_lock("java", "-cp", f"target/classes:{jar}", "Main")
