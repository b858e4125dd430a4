"""The release files that carry the static program: its archive, its inputs, and the packages coordd-server."""

import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tarfile
import tempfile
import zipfile
from pathlib import Path

import pytest

from tests.deploy.conftest import TREES, run
from tests.support import pip
from tests.support.bare_system import RELEASE, VERSION, needs_release, stem
from tests.support.node import TOP, Node

pytestmark = needs_release

INPUTS = f"coordd-{VERSION}-static-inputs"
MACHINES = {"amd64": ("x86_64", "x64"), "arm64": ("aarch64", "arm64")}
# The archives that a link may read, and the component to which each belongs.
ARCHIVES = {"c": "glibc", "m": "glibc", "mvec": "glibc", "crypt": "libxcrypt", "ssl": "openssl", "crypto": "openssl",
            "z": "zlib", "yaml": "libyaml", "gcc": "libgcc", "gcc_eh": "libgcc", "h2o-evloop": "h2o",
            "sodium": "libsodium", "unistring": "libunistring"}
OWN_ARCHIVES = {"daemon", "api", "storage", "lib"}

each_architecture = pytest.mark.parametrize("architecture", ["amd64", pytest.param("arm64", marks=pytest.mark.campaign)])


def archived(architecture, name):
    top = f"{stem(architecture)}-static"
    with tarfile.open(RELEASE / f"{top}.tar.gz") as archive:
        return archive.extractfile(f"{top}/{name}").read()


def wheel(architecture):
    (path,) = RELEASE.glob(f"coordd_server-*_{MACHINES[architecture][0]}.whl")
    return path


@pytest.fixture
def scratch():
    with tempfile.TemporaryDirectory(dir=TREES, prefix="with space ") as directory:  # /tmp may not allow programs.
        yield Path(directory)


@pytest.fixture
def grants_a_lock(tmp_path, monkeypatch):
    def check(program):
        monkeypatch.setenv("TEST_COORDD", str(program))
        with Node(tmp_path) as node:
            endpoint = f"http://127.0.0.1:{node.port}"
            assert run(str(program), "lock", "job", "--ttl", "1h", "--endpoints", endpoint, "--", "printenv", "COORD_TOKEN")

    return check


@each_architecture
def test_the_program_is_static_and_hardened(architecture, tmp_path):
    program = archived(architecture, "coordd")
    (tmp_path / "coordd").write_bytes(program)
    elf = run("readelf", "--wide", "--dynamic", "--program-headers", "--section-headers", str(tmp_path / "coordd"))
    assert not re.findall(r"INTERP|NEEDED|\.symtab", elf), elf
    for expected in "Flags: NOW PIE", "GNU_RELRO", "GNU_STACK.* RW ":
        assert re.search(expected, elf), expected
    assert not [path for path in (TOP, TREES) if f"{path}/".encode() in program], "the program names a path of this machine"


@each_architecture
def test_lmdb_writes_through_the_pacing_functions(architecture):
    """glibc's archive defines the same names."""
    link_map = (TREES / "builds" / architecture / "coordd-static.map").read_text()
    for name in "pwrite", "pwrite64", "writev", "fdatasync":
        before = link_map[:re.search(rf"^ +0x\w+ +{name}$", link_map, re.M).start()]
        assert before[before.rindex("("):].startswith("(pacing.c.o)"), name


@each_architecture
def test_the_sbom_the_notices_and_the_inputs_cover_what_was_linked(architecture):
    top = f"{stem(architecture)}-static"
    sbom = json.loads((RELEASE / f"{top}.cdx.json").read_bytes())
    product, components = sbom["metadata"]["component"], {each["name"]: each for each in sbom["components"]}
    assert product["hashes"][0]["content"] == hashlib.sha256(archived(architecture, "coordd")).hexdigest()
    statements = json.loads((RELEASE / f"{top}.openvex.json").read_bytes())["statements"]
    assert {each["products"][0]["@id"] for each in statements} == {product["purl"]} and "static" in product["purl"]

    loaded = re.findall(r"^LOAD (.*/)?lib([\w-]+?)(?:-[\d.]+)?\.a$", (TREES / "builds" / architecture / "coordd-static.map")
                        .read_text(), re.M)
    linked = {ARCHIVES.get(name, name) for _, name in loaded if name not in OWN_ARCHIVES}
    assert linked | {"tzdata"} == {name for name, each in components.items() if "#deps/" not in each["purl"]}
    assert all(f"/static-{architecture}-" in folder for folder, name in loaded if folder.startswith("/") and "gcc" not in name)

    notices = archived(architecture, "THIRD-PARTY-NOTICES.txt").decode()
    headings = {name.lower() for name in re.findall(r"^={80}\n(\w\S*).*\n={80}$", notices, re.M)}
    assert headings == set(components)
    assert f"{INPUTS}.tar" in notices and "GNU LESSER GENERAL PUBLIC LICENSE\n" in notices

    with tarfile.open(RELEASE / f"{INPUTS}.tar") as inputs:
        names = {name.removeprefix(f"{INPUTS}/").replace("%3a", ":") for name in inputs.getnames()}
        assert b"\ngcc-12=" in inputs.extractfile(f"{INPUTS}/build-packages.txt").read()
    for name in "glibc", "libxcrypt":
        assert f"source/{name}-source_{components[name]['version']}_all.deb" in names
    for name in "curl", "libunistring":
        assert f"source/{name}_{components[name]['version']}.debian.tar.xz" in names
    assert f"{architecture}/libssl-dev_{components['openssl']['version']}_{architecture}.deb" in names


@each_architecture
def test_the_packages_carry_the_program_and_its_notices(architecture):
    with zipfile.ZipFile(wheel(architecture)) as python, tarfile.open(RELEASE / f"coordd-server-{VERSION}.tgz") as npm:
        for name in "coordd", "LICENSE", "THIRD-PARTY-NOTICES.txt", "coordd.cdx.json":
            folder = "data/scripts" if name == "coordd" else "dist-info"
            copies = {python.read(f"coordd_server-{VERSION}.{folder}/{name}"), archived(architecture, name),
                      npm.extractfile(f"package/linux-{MACHINES[architecture][1]}/{name}").read()}
            assert len(copies) == 1, name
        assert "coordd_server/py.typed" in python.namelist()
        assert "scripts" not in json.load(npm.extractfile("package/package.json"))


def test_the_wheel_in_an_environment_that_is_not_activated(scratch, grants_a_lock):
    run(sys.executable, "-m", "wheel", "unpack", "--dest", str(scratch), str(wheel("amd64")))  # It verifies the checksums.
    run(sys.executable, "-m", "venv", "--without-pip", str(scratch / "venv"))
    python = str(scratch / "venv/bin/python")
    run(sys.executable, "-m", "pip", "--python", python, "install", "--no-index", str(wheel("amd64")))
    find = python, "-c", "import coordd_server; print(coordd_server.binary())"
    assert run(*find) == str(scratch / "venv/bin/coordd")
    grants_a_lock(scratch / "venv/bin/coordd")
    (scratch / "venv/bin/coordd").unlink()
    assert "reinstall coordd-server" in subprocess.run(find, capture_output=True, text=True).stderr


def test_the_wheel_in_a_target_directory_for_alpine(scratch):
    pip.install("--no-index", "--platform", "musllinux_1_1_x86_64", "--only-binary=:all:", "--target", scratch, wheel("amd64"))
    found = run(sys.executable, "-c", "import coordd_server; print(coordd_server.binary())", cwd=scratch)
    assert found == str(scratch / "bin/coordd") and os.access(found, os.X_OK)


def test_the_npm_package(scratch, grants_a_lock):
    (scratch / "package.json").write_text("{}")
    run("npm", "install", "--offline", "--no-audit", "--no-fund", "--cache", str(scratch / "cache"),
        str(RELEASE / f"coordd-server-{VERSION}.tgz"), cwd=scratch)
    program = scratch / "node_modules/coordd-server/linux-x64/coordd"
    assert run("node", "-p", "require('coordd-server').binary", cwd=scratch) == str(program)
    script = "import { binary } from 'coordd-server'; console.log(binary)"
    assert run("node", "--input-type=module", "-e", script, cwd=scratch) == str(program)
    grants_a_lock(scratch / "node_modules/.bin/coordd")  # The node's clean exit shows that SIGTERM reaches it.

    script = """Object.defineProperty(process, "platform", {value: "darwin"});
                const server = require("coordd-server");
                try { server.binary } catch (error) { console.log(error.message) }"""
    assert "no program for darwin-x64; run coordd in a container" in run("node", "-e", script, cwd=scratch)
    program.unlink()
    done = subprocess.run([scratch / "node_modules/.bin/coordd"], capture_output=True, text=True)
    assert done.returncode == 1 and "no program for Linux x86_64" in done.stderr, done


def test_the_copy_line_names_the_program_in_the_archive():
    source = re.search(r"^COPY (\S+) /usr/local/bin/$", (TOP / "deploy/README.md").read_text(), re.M)[1]
    with tarfile.open(RELEASE / f"{stem('amd64')}-static.tar.gz") as archive:
        assert archive.getmember(source).mode == 0o755


@pytest.mark.parametrize("missing, message", [("amd64/libssl-dev_*", "exactly one version of libssl-dev"),
                                              ("source/glibc-source_*", "the LGPL requires"),
                                              ("source/libunistring_*.debian.*", "the LGPL requires"),
                                              ("source/curl_*.xz", "expected source of curl")])
def test_incomplete_inputs_are_rejected(tmp_path, missing, message):
    shutil.copytree(TREES / "builds/static-files", tmp_path / "files", copy_function=os.symlink)
    next((tmp_path / "files").glob(missing)).unlink()
    done = subprocess.run(["bash", TOP / "deploy/static/unpack.sh", "amd64", "files", "root"], cwd=tmp_path,
                          capture_output=True, text=True)
    assert done.returncode == 1 and message in done.stderr, done
    assert [path.name for path in tmp_path.iterdir()] == ["files"]


@pytest.mark.campaign
def test_the_inputs_give_the_same_files_again():
    with tempfile.TemporaryDirectory(dir=TREES) as directory:
        run("tar", "-xf", str(RELEASE / f"{INPUTS}.tar"), cwd=directory)
        run("bash", str(TOP / "deploy/release.sh"), "--amd64-only", "--h2o-files", str(RELEASE), "--static-files", INPUTS,
            "again", cwd=directory)
        for name in f"{stem('amd64')}-static.tar.gz", wheel("amd64").name:
            run("cmp", str(RELEASE / name), f"again/{name}", cwd=directory)
