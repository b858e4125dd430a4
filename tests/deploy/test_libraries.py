"""Installs each client library outside the checkout, as a user would, and takes a lock with it.

The programs are those of api/guide/locks.md and deploy/examples/programs. Only build tools come from package registries.
"""

import json
import re
import shutil
import subprocess
import sys
import tarfile
import zipfile

import pytest

from tests.clients.drivers.register_typescript import compiler, tsc
from tests.support import pip
from tests.support.go import go
from tests.support.installed_library import node, program, run  # noqa: F401
from tests.support.node import TOP

CLIENTS = TOP / "api" / "clients"
SCRIPT = "deploy/release/libraries.sh"


@pytest.fixture(scope="module")
def packages(tmp_path_factory):
    directory = tmp_path_factory.mktemp("release files")
    run("bash", TOP / SCRIPT, ".", compiler(), cwd=directory)
    return {path.suffix: path for path in directory.iterdir()}


def run_python(target, takes_a_lock):
    def files(root):
        """This includes py.typed and the stubs."""
        return {path.relative_to(root) for path in (root / "coordd").rglob("*.*") if path.suffix not in (".pyc", ".md")}

    assert files(target) == files(CLIENTS / "python")
    takes_a_lock(sys.executable, "-S", "-c", program("python"), PYTHONPATH=str(target))


def test_python_from_the_wheel(packages, tmp_path, takes_a_lock):
    with zipfile.ZipFile(packages[".whl"]) as wheel:
        assert any(name.endswith("/LICENSE") for name in wheel.namelist())
    pip.install("--no-compile", "--target", tmp_path / "site-packages", packages[".whl"])
    run_python(tmp_path / "site-packages", takes_a_lock)


def test_python_from_a_git_url(tmp_path, takes_a_lock):
    run_python(pip.install_library("git", tmp_path), takes_a_lock)


def test_typescript_from_the_archive(packages, tmp_path, takes_a_lock):
    with tarfile.open(packages[".tgz"]) as archive:
        assert {name.split("/")[1] for name in archive.getnames()} == {"LICENSE", "README.md", "package.json", "dist"}
    (tmp_path / "package.json").write_text('{"type": "module"}')
    run("npm", "install", "--offline", "--no-audit", "--no-fund", "--cache", tmp_path / "cache", packages[".tgz"], cwd=tmp_path)
    (tmp_path / "main.ts").write_text(program("ts"))
    options = {"strict": True, "target": "es2022", "module": "nodenext", "types": []}
    (tmp_path / "tsconfig.json").write_text(json.dumps({"compilerOptions": options}))
    tsc(tmp_path)
    takes_a_lock("node", "main.js")


def test_go_from_a_local_copy(tmp_path, takes_a_lock):
    shutil.copytree(CLIENTS / "go", tmp_path / "third_party" / "coordd")
    (tmp_path / "main.go").write_text(program("go"))
    go("mod", "init", "example.org/billing", cwd=tmp_path)
    go("mod", "edit", "-require=coordd@v0.0.0", "-replace=coordd=./third_party/coordd", cwd=tmp_path)
    go("build", "-o", "billing", ".", cwd=tmp_path)
    takes_a_lock("./billing")


@pytest.mark.parametrize("stale", ["python/pyproject.toml", "typescript/package.json"])
def test_a_library_with_another_version_is_not_packaged(tmp_path, stale):
    for name in (SCRIPT, "CMakeLists.txt", "api/clients/python/pyproject.toml", "api/clients/typescript/package.json"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        text = (TOP / name).read_text()
        (tmp_path / name).write_text(re.sub(r'(version"? ?[=:] ")', r"\g<1>9", text) if name.endswith(stale) else text)
    done = subprocess.run(["bash", SCRIPT, "."], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 1 and f"set the version in api/clients/{stale}" in done.stderr, done
