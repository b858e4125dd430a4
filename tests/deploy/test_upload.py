"""deploy/release/upload.sh and central.py with the real packages of a release. A user then installs them by name."""

import hashlib
import os
import shutil
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from pathlib import Path
from xml.etree import ElementTree

import pytest

from tests.deploy.registries import REPOSITORY, TOKEN, Registries, serving
from tests.support.bare_system import RELEASE, VERSION, needs_release
from tests.support.go import go
from tests.support.installed_library import program
from tests.support.node import TOP
from tests.support.package_managers import path_with_npm

pytestmark = needs_release

SCRIPTS = TOP / "deploy/release"
MODULE = f"github.com/{REPOSITORY}/api/clients/go"
URL = "https://example.test/team/coordd"


def seal(files: Path) -> None:
    subprocess.run("rm -f SHA256SUMS; sha256sum -- * >SHA256SUMS", shell=True, cwd=files, check=True)


@pytest.fixture
def files(tmp_path: Path) -> Path:
    directory = tmp_path / "the files"
    directory.mkdir()
    for path in RELEASE.iterdir():
        if path.suffix in (".whl", ".tgz", ".jar", ".pom"):
            shutil.copy(path, directory)
    seal(directory)
    return directory


@pytest.fixture
def registries(tmp_path: Path) -> Iterator[Registries]:
    with serving(tmp_path / "git") as server:
        (tmp_path / ".gitconfig").write_text(server.git_config())
        yield server


def call(registries: Registries, *command: str | Path, token: str = "", **more: str) -> "subprocess.CompletedProcess[str]":
    home = registries.directory.parent
    variables = {"PATH": os.environ["PATH"], "HOME": str(home), "UPLOAD_TOKEN": token, "PIP_CONFIG_FILE": os.devnull}
    done = subprocess.run(command, cwd=home, env=variables | registries.variables() | more, stdin=subprocess.DEVNULL,
                          capture_output=True, text=True, timeout=300, check=False)
    assert TOKEN not in done.stdout + done.stderr
    return done


def succeeds(registries: Registries, *command: str | Path, token: str = "", **more: str) -> str:
    done = call(registries, *command, token=token, **more)
    assert done.returncode == 0, done
    return done.stdout


def upload(registries: Registries, target: str, files: Path) -> None:
    command: list[str | Path] = ["bash", SCRIPTS / "upload.sh", target, files, f"v{VERSION}"]
    assert "skipped" in succeeds(registries, *command) and not registries.requests
    assert call(registries, *command, token="expired").returncode and registries.requests and not registries.files
    for _ in "first", "repeated":
        succeeds(registries, *command, token=TOKEN)


def test_pip_installs_both_packages_by_name(registries: Registries, files: Path, tmp_path: Path) -> None:
    upload(registries, "pypi", files)
    assert registries.files == {path.name: path.read_bytes() for path in files.glob("*.whl")}
    succeeds(registries, sys.executable, "-m", "pip", "install", "--no-compile", "--target", "site", "coordd", "coordd-server")
    assert (tmp_path / "site/coordd/__init__.py").exists() and VERSION in succeeds(registries, "site/bin/coordd", "version")


def test_npm_installs_both_packages_by_name(registries: Registries, files: Path, tmp_path: Path) -> None:
    command: list[str | Path] = ["bash", SCRIPTS / "upload.sh", "npm", files, f"v{VERSION}"]
    path = path_with_npm("newest")
    registries.trusting = {"coordd"}
    done = call(registries, *command, PATH=path, **registries.identity_variables())
    assert done.returncode and "ENEEDAUTH" in done.stderr and "did not publish coordd-server" in done.stderr, done
    assert list(registries.packages) == ["coordd"]
    registries.trusting.add("coordd-server")
    succeeds(registries, *command, PATH=path, **registries.identity_variables())
    assert registries.files == {archive.name: archive.read_bytes() for archive in files.glob("*.tgz")}
    (tmp_path / "package.json").write_text("{}")
    succeeds(registries, "npm", "install", "--no-audit", "--no-update-notifier", "coordd", "coordd-server", PATH=path)
    succeeds(registries, "node", "-e", "require('coordd')")
    assert VERSION in succeeds(registries, "node_modules/.bin/coordd", "version")


@pytest.mark.campaign
def test_the_owner_uploads_the_first_version_to_npm_after_a_login(registries: Registries, files: Path, tmp_path: Path) -> None:
    (tmp_path / ".npmrc").write_text(f"{registries.url.removeprefix('http:')}/npm/:_authToken={TOKEN}\n")
    succeeds(registries, "bash", SCRIPTS / "upload.sh", "npm", files, f"v{VERSION}")
    assert registries.files == {path.name: path.read_bytes() for path in files.glob("*.tgz")}


def test_go_gets_the_module_under_the_name_of_the_repository(registries: Registries, files: Path, tmp_path: Path) -> None:
    succeeds(registries, "bash", SCRIPTS / "go-module.sh", MODULE, files)
    seal(files)
    upload(registries, "go", files)
    assert succeeds(registries, "git", "-C", registries.git, "for-each-ref", "--format=%(refname)").split() == [
        f"refs/tags/api/clients/go/coorddotel/v{VERSION}", f"refs/tags/api/clients/go/v{VERSION}"]
    project = tmp_path / "project"
    project.mkdir()
    (project / "main.go").write_text(program("go").replace('"coordd"', f'"{MODULE}"'))
    variables = registries.variables() | {"GIT_CONFIG_GLOBAL": str(tmp_path / ".gitconfig"), "GIT_ALLOW_PROTOCOL": "https:http",
                                          "GOPROXY": "direct", "GOSUMDB": "off", "GOMODCACHE": str(tmp_path / "cache")}
    go("mod", "init", "billing", cwd=project)
    go("get", "-modcacherw", MODULE, cwd=project, **variables)
    assert f"{MODULE} v{VERSION}" in (project / "go.mod").read_text()
    go("mod", "download", "-modcacherw", f"{MODULE}/coorddotel@v{VERSION}", cwd=project, **variables)
    go("build", ".", cwd=project, **variables)


def test_wrong_files_are_not_uploaded(registries: Registries, files: Path) -> None:
    def fails(message: str, target: str, tag: str = f"v{VERSION}") -> None:
        done = call(registries, "bash", SCRIPTS / "upload.sh", target, files, tag, token=TOKEN)
        assert done.returncode and message in done.stderr and not registries.requests, done

    fails("usage", "maven")
    fails("does not match these files", "pypi", "v0.0.1")
    fails("without --go-module", "go")
    succeeds(registries, "bash", SCRIPTS / "go-module.sh", "example.test/other/coordd", files)
    fails("do not match SHA256SUMS", "npm")
    seal(files)
    fails("is not in a folder of", "go")


@pytest.fixture
def keyring(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setenv("GNUPGHOME", str(tmp_path_factory.mktemp("gpg")))
    try:
        subprocess.run(["gpg", "--batch", "--passphrase", "", "--quick-generate-key", "publisher", "ed25519"], check=True)
        yield
    finally:
        subprocess.run(["gpgconf", "--kill", "gpg-agent"], check=True)


@pytest.mark.usefixtures("keyring")
def test_the_bundle_meets_the_rules_of_maven_central(files: Path, tmp_path: Path) -> None:
    def central(*options: str) -> int:
        return subprocess.call([sys.executable, "-B", SCRIPTS / "central.py", files, tmp_path / "bundle.zip",
                                "--group=io.github.team", f"--url={URL}", "--key=publisher", *options])

    assert [central("--group=coordd"), central("--url=git@example.test:a"), central("--key=stranger")] == [2, 2, 1]
    (files / "extra").touch()
    assert central() == 1 and not (tmp_path / "bundle.zip").exists()
    (files / "extra").unlink()
    assert central() == 0
    with zipfile.ZipFile(tmp_path / "bundle.zip") as bundle:
        bundle.extractall(tmp_path / "repository")
    for name in "coordd", "coordd-spring-boot-starter":
        stem = tmp_path / f"repository/io/github/team/{name}/{VERSION}/{name}-{VERSION}"
        for path in (Path(f"{stem}{suffix}") for suffix in (".pom", ".jar", "-sources.jar", "-javadoc.jar")):
            subprocess.run(["gpg", "--verify", f"{path}.asc", path], check=True)
            for algorithm in "md5", "sha1":
                assert Path(f"{path}.{algorithm}").read_text() == hashlib.new(algorithm, path.read_bytes()).hexdigest()
        pom, spaces = ElementTree.parse(f"{stem}.pom"), {"": "http://maven.apache.org/POM/4.0.0"}
        for element in ("name", "description", "url", "licenses/license/name", "licenses/license/url",
                        "developers/developer/name", "scm/url", "scm/connection", "scm/developerConnection"):
            assert pom.findtext(element, namespaces=spaces), element
        assert {each.text for each in pom.findall(".//groupId", spaces)} & {"coordd", "io.github.team"} == {"io.github.team"}
