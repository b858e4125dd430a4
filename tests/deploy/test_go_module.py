"""`go get` installs the released Go module from its proxy files and from a git repository, without a network."""

import subprocess

import pytest

from tests.support.go import go
from tests.support.installed_library import program, run
from tests.support.node import TOP, Node

SCRIPT = TOP / "deploy" / "release" / "go-module.sh"
MODULE = "example.test/Team/coordd.git"  # With this suffix, Go asks no web server where the repository is.


def test_go_get_installs_the_same_module_from_both_sources(tmp_path):
    run("bash", SCRIPT, MODULE, ".", cwd=tmp_path)
    (archive,) = tmp_path.iterdir()
    version = "v" + archive.name.split("-")[1]
    run("tar", "-xf", archive, "--strip-components=1", cwd=tmp_path)
    source, config = tmp_path / "source", tmp_path / "gitconfig"
    assert (source / "LICENSE").read_text() == (TOP / "LICENSE").read_text()
    assert f"go get {MODULE}@{version}" in (source / "README.md").read_text()
    assert f"\t{MODULE} {version}\n" in (source / "coorddotel" / "go.mod").read_text()
    config.write_text(f'[user]\nname = Test\nemail = test@example.org\n[url "{source.as_uri()}"]\n'
                      f'insteadOf = https://{MODULE}\ninsteadOf = https://{MODULE.removesuffix(".git")}\n')
    git = {"GIT_CONFIG_GLOBAL": str(config), "GIT_ALLOW_PROTOCOL": "https:file"}  # Git turns https into the local path.
    for arguments in (["init"], ["add", "."], ["commit", "-m", "library"], ["tag", version]):
        run("git", *arguments, cwd=source, **git)

    project = tmp_path / "project"
    project.mkdir()
    (project / "main.go").write_text(program("go").replace('"coordd"', f'"{MODULE}"'))
    go("mod", "init", "billing", cwd=project)
    variables = git | {"GOSUMDB": "off", "GOPRIVATE": "", "GONOPROXY": "", "GOMODCACHE": str(tmp_path / "cache")}
    proxy = (tmp_path / "proxy").as_uri()
    go("get", "-modcacherw", MODULE, cwd=project, GOPROXY=proxy, **variables)
    go("mod", "download", "-modcacherw", f"{MODULE}/coorddotel@{version}", cwd=project, GOPROXY=proxy, **variables)
    # The second download must match go.sum. Unlike `go get`, it does not look for modules at shorter paths.
    variables["GOMODCACHE"] = str(tmp_path / "second cache")
    go("mod", "download", "-modcacherw", MODULE, cwd=project, GOPROXY="direct", **variables)
    go("build", "-o", ".", ".", f"{MODULE}/coorddtest", cwd=project, **variables)
    with Node(tmp_path / "node") as node:
        output = run("./billing", cwd=project, COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}")
    assert output.split() == ["collect", "charge", "notify"]


@pytest.mark.parametrize("path", ["coordd", "https://example.test/a", "example.test/a/v2", "example.test/../a", "a.test/a#b"])
def test_a_path_that_go_would_reject_is_an_error(tmp_path, path):
    done = subprocess.run(["bash", SCRIPT, path, tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 2 and "is not a module path" in done.stderr and not any(tmp_path.iterdir())
