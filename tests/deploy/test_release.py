"""The files that deploy/release.sh writes: what they contain, and that they work on bare Debian systems.

run.sh builds the release into TEST_MACHINES/release and creates the systems TEST_MACHINES/bookworm and TEST_MACHINES/trixie.
"""

import gzip
import hashlib
import json
import re
import shlex
import shutil
import subprocess
import tarfile
import tempfile
from pathlib import Path
from types import SimpleNamespace
from urllib.parse import unquote

import pytest

from tests.deploy.conftest import TREES, run
from tests.support.bare_system import RELEASE, VERSION, System, needs_release, stem, with_proc
from tests.support.node import TOP, Node, Patient

SOURCES = [line for name in ("h2o", "lmdb") for line in (TOP / "deploy" / name / "SHA256SUMS").read_text("ascii").splitlines()]
NOTICES = "THIRD-PARTY-NOTICES.txt"
IMAGE = f"coordd-{VERSION}-image.oci.tar"
MACHINES = {"amd64": "X86-64", "arm64": "AArch64"}

each_architecture = pytest.mark.parametrize("architecture", ["amd64", pytest.param("arm64", marks=pytest.mark.campaign)])


def package(architecture):
    return f"coordd_{VERSION}_{architecture}.deb"


def unpack_package(architecture, directory):
    run("dpkg-deb", "-x", str(RELEASE / package(architecture)), str(directory))
    return directory / "usr"


@needs_release
def test_every_file_has_its_checksum():
    run("sha256sum", "--strict", "-c", "SHA256SUMS", cwd=RELEASE)
    lines = (RELEASE / "SHA256SUMS").read_text(encoding="ascii").splitlines()
    assert set(SOURCES) <= set(lines)
    expected = {NOTICES, f"coordd-{VERSION}-py3-none-any.whl", f"coordd-{VERSION}.tgz", *(line.split()[1] for line in SOURCES)}
    expected |= {f"coordd-{VERSION}{suffix}" for suffix in (".jar", "-sources.jar", "-javadoc.jar", ".pom", "-manual.tar.gz")}
    expected |= {f"coordd-spring-boot-starter-{VERSION}{suffix}" for suffix in (".jar", "-sources.jar", "-javadoc.jar", ".pom")}
    expected |= {f"coordd-server-{VERSION}.tgz", f"coordd-{VERSION}-static-inputs.tar", IMAGE}
    for architecture in MACHINES if (RELEASE / package("arm64")).exists() else ["amd64"]:
        expected |= {package(architecture), *(stem(architecture) + kind + end for kind in ("", "-static")
                                              for end in (".tar.gz", ".debug", ".cdx.json", ".openvex.json"))}
        expected.add(f"coordd-{VERSION}-image-{architecture}.tar")
        machine = {"amd64": "x86_64", "arm64": "aarch64"}[architecture]
        expected.add(f"coordd_server-{VERSION}-py3-none-manylinux_2_17_{machine}.musllinux_1_1_{machine}.whl")
    assert {line.split()[1] for line in lines} == expected == {path.name for path in RELEASE.iterdir()} - {"SHA256SUMS"}


@needs_release
@each_architecture
def test_the_archive_holds_the_binary_of_the_package(architecture, tmp_path):
    usr, top = unpack_package(architecture, tmp_path), stem(architecture)
    binary = (usr / "bin" / "coordd").read_bytes()
    with tarfile.open(RELEASE / f"{top}.tar.gz") as archive:
        assert {member.name: (member.mode, member.uid) for member in archive} == {
            top: (0o755, 0), f"{top}/coordd": (0o755, 0), f"{top}/LICENSE": (0o644, 0), f"{top}/{NOTICES}": (0o644, 0)}
        assert archive.extractfile(f"{top}/coordd").read() == binary, "the two binaries differ"
        assert archive.extractfile(f"{top}/{NOTICES}").read() == (RELEASE / NOTICES).read_bytes()
    elf = run("readelf", "--file-header", "--dynamic", "--section-headers", str(usr / "bin" / "coordd"))
    assert MACHINES[architecture] in elf and ".symtab" not in elf and "RUNPATH" not in elf, elf
    assert set(re.findall(r"Shared library: \[(lib[^.]+)", elf)) - {"libm"} == {"libc", "libssl", "libcrypto", "libcrypt"}, elf
    assert not [path for path in (TOP, TREES) if binary.count(f"{path}/".encode())], "the binary names a path of this machine"


@needs_release
@each_architecture
@pytest.mark.parametrize("kind", ["", "-static"])
def test_the_symbols_belong_to_the_program_and_name_its_lines(architecture, kind, tmp_path):
    top = stem(architecture) + kind
    symbols = str(RELEASE / f"{top}.debug")
    run("tar", "-xf", str(RELEASE / f"{top}.tar.gz"), cwd=tmp_path)
    (build_id,) = re.findall(r"Build ID: \w+", run("readelf", "--notes", str(tmp_path / top / "coordd")))
    assert build_id in run("readelf", "--notes", symbols)
    (address,) = re.findall(r"^(\w+) T coord_apply$", run("nm", symbols), re.M)
    assert re.search(r"coord_apply\n.*lib/coord/coord\.c:[1-9]", run("addr2line", "-f", "-i", "-e", symbols, address))


@needs_release
def test_the_static_manual_is_the_one_that_a_node_serves(tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_COORDD", str(unpack_package("amd64", tmp_path / "package") / "bin" / "coordd"))
    top = f"coordd-{VERSION}-manual"
    with tarfile.open(RELEASE / f"{top}.tar.gz") as archive, Node(tmp_path) as node:
        for name in "index.html", "install/index.html", "libraries/go/index.html", "locks.md", "manual.css", "search-index.js":
            assert archive.extractfile(f"{top}/{name}").read().decode() == node.request("GET", f"/guide/{name}")[2], name


@needs_release
@each_architecture
def test_control_fields(architecture):
    fields = dict(re.findall(r"^(\w+): (.*)$", run("dpkg-deb", "-f", str(RELEASE / package(architecture))), re.M))
    assert (fields["Package"], fields["Version"], fields["Architecture"]) == ("coordd", VERSION, architecture)
    depends = set(re.sub(r" \(.*?\)", "", fields["Depends"]).split(", "))
    assert depends == {"libc6", "libcrypt1", "libssl3t64 | libssl3", "libcurl4t64 | libcurl4", "ca-certificates", "tzdata"}


@needs_release
@each_architecture
def test_the_manual_page_is_complete(architecture, tmp_path):
    page = (unpack_package(architecture, tmp_path / "tested") / "share/man/man1/coordd.1").read_text(encoding="utf-8")
    native = unpack_package("amd64", tmp_path / "native") / "bin" / "coordd"
    assert page.strip() == run("sh", str(TOP / "deploy" / "man.sh"), str(native), VERSION)
    for text in (f"coordd {VERSION}", ".SS coordd serve", ".SS coordd lock", r"\-\-data\-dir", "lock.acquire"):
        assert text in page


@needs_release
@each_architecture
def test_the_sbom_and_the_notices_name_all_linked_code(architecture, tmp_path):
    usr = unpack_package(architecture, tmp_path)
    sbom = json.loads((RELEASE / f"{stem(architecture)}.cdx.json").read_text(encoding="utf-8"))
    product = sbom["metadata"]["component"]
    assert (sbom["bomFormat"], product["version"]) == ("CycloneDX", VERSION)
    assert product["hashes"][0]["content"] == hashlib.sha256((usr / "bin" / "coordd").read_bytes()).hexdigest()

    # The compiler's own record says which of h2o's bundled libraries it read.
    sources = run("ninja", "-C", str(TREES / "builds" / architecture), "-t", "deps")
    compiled = set(re.findall(r"h2o/source/deps/([^/]+)/", sources))
    components = {component["name"]: component for component in sbom["components"]}
    libraries = {"h2o", "lmdb", "zstd", "zlib", "jansson", "libyaml", "nghttp2", "libsodium", "libunistring"}
    assert set(components) == libraries | compiled, "deploy/release/h2o-parts.txt is out of date"
    for kind in "", "-static":
        with tarfile.open(RELEASE / f"{stem(architecture)}{kind}.tar.gz") as archive:
            (linked,) = re.findall(rb"LMDB (0\.9\.\d+): ", archive.extractfile(f"{stem(architecture)}{kind}/coordd").read())
        assert components["lmdb"]["version"].startswith(f"{linked.decode()}-") and int(linked[4:]) >= 30
    for component in components.values():
        assert re.match(r"(\d+:)?\d+\.\d+", component["version"]), component
        assert re.fullmatch(rf"pkg:deb/debian/[\w-]+@{re.escape(component['version'])}\?arch=.*", unquote(component["purl"]))

    notices = (usr / "share" / "doc" / "coordd" / NOTICES).read_text(encoding="utf-8")
    parts = re.split(r"^={80}\n(\S+).*\n={80}$", notices, flags=re.M)
    licences = {name.lower(): text for name, text in zip(parts[1::2], parts[2::2])}
    assert set(licences) == set(components)
    for part in "static-inputs.tar", "GNU LESSER GENERAL PUBLIC LICENSE\n", "GNU GENERAL PUBLIC LICENSE\n":
        assert part in licences["libunistring"]
    for name, text in licences.items():
        assert "Copyright" in text and re.search("Permission is (hereby )?granted|Redistribution and use", text), (name, text)


@needs_release
@each_architecture
def test_the_binary_is_hardened_and_lacks_what_the_vex_file_calls_absent(architecture):
    build = TREES / "builds" / architecture
    elf = run("readelf", "--wide", "--dynamic", "--program-headers", "--symbols", str(build / "coordd"))
    for expected in "Flags: NOW PIE", "GNU_RELRO", "GNU_STACK.* RW ", "__stack_chk_fail", "__snprintf_chk", "h2o_http1_accept":
        assert re.search(expected, elf), expected
    for archive in "liblib.a", "h2o/libh2o-evloop.a", "lmdb/liblmdb.a":
        assert re.search("IBT, SHSTK|BTI, PAC", run("readelf", "--notes", str(build / archive)))
    assert not re.findall(r" (h2o_(?:hpack|http2_conn|cache_digests|http1client|file|log|mruby)_\w+|ptls_\w+|quicly_\w+)", elf)
    statements = json.loads((RELEASE / f"{stem(architecture)}.openvex.json").read_text(encoding="utf-8"))["statements"]
    (product,) = next(each["products"] for each in statements if each["vulnerability"]["name"] == "CVE-2023-44487")
    assert product["@id"] == f"pkg:generic/coordd@{VERSION}?arch={architecture}"
    assert product["subcomponents"][0]["@id"].startswith("pkg:deb/debian/h2o@2.2")


def test_only_an_intact_release_is_signed(tmp_path):
    script = """
        export GNUPGHOME=$(mktemp -d); trap 'gpgconf --kill gpg-agent; rm -rf "$GNUPGHOME"' EXIT
        gpg --batch --passphrase '' --quick-generate-key publisher ed25519
        fails() { if "$@"; then exit 1; fi; }
        echo one >file; sha256sum file >SHA256SUMS
        fails bash "$0" . stranger
        touch extra; fails bash "$0" . publisher; rm extra
        echo two >file; fails bash "$0" . publisher; echo one >file
        test ! -e SHA256SUMS.asc
        for _ in first again; do bash "$0" . publisher; gpg --verify SHA256SUMS.asc SHA256SUMS; done
        echo >>SHA256SUMS; fails gpg --verify SHA256SUMS.asc SHA256SUMS"""
    run("bash", "-exc", script, str(TOP / "deploy/release/sign.sh"), cwd=tmp_path)


@pytest.fixture
def system():
    with tempfile.TemporaryDirectory(dir=TREES) as directory:  # /tmp may not allow devices or programs.
        yield lambda suite: System(suite, Path(directory))


@pytest.fixture
def grants_a_lock(tmp_path, monkeypatch):
    """Starts a node inside the system, and takes one lock over HTTP and one with the client command."""
    def check(system, command, user="0:0"):
        directory = Path(tempfile.mkdtemp(dir=tmp_path))
        wrapper = directory / "coordd"
        root = shlex.quote(str(system.root))
        wrapper.write_text(f'#!/bin/sh\nexec chroot --userspec={user} {root} {command} "$@"\n', encoding="utf-8")
        wrapper.chmod(0o755)
        monkeypatch.setenv("TEST_COORDD", str(wrapper))
        assert run(str(wrapper), "version").split()[:2] == ["coordd", VERSION]
        with Node(directory, data=f"/var/tmp/{directory.name}") as node:
            with Patient(node.port, timeout_s=300) as client:
                status, _, grant = client.request("POST", "/v1/locks/first/acquire?ttl=1h&owner=alice")
                assert status == 201, grant
                assert client.request("POST", "/v1/locks/first/acquire?ttl=1h&owner=bob")[0] == 423
            monkeypatch.setenv("COORDD_ENDPOINTS", f"http://127.0.0.1:{node.port}")
            token = run(*with_proc(system.root), str(wrapper), "lock", "second", "--ttl", "1h", "--", "printenv", "COORD_TOKEN")
            assert int(token) > grant["token"]

    return check


@needs_release
@pytest.mark.parametrize("suite", ["trixie", pytest.param("bookworm", marks=pytest.mark.campaign)])
def test_the_package_and_then_the_archive_grant_a_lock(system, suite, grants_a_lock):
    debian = system(suite)
    debian.install(f"./{package('amd64')}")
    assert debian.shell("dpkg-query -W -f '${Version}' coordd") == VERSION
    grants_a_lock(debian, "/usr/bin/coordd")
    debian.shell("dpkg --purge coordd; test ! -e /usr/bin/coordd")
    debian.install_archive("amd64")
    grants_a_lock(debian, "/usr/local/bin/coordd")


@needs_release
@pytest.mark.campaign
@pytest.mark.parametrize("suite", ["trixie", "bookworm"])
def test_the_archive_needs_only_the_packages_that_the_readme_names(system, suite, grants_a_lock):
    readme = (TOP / "deploy" / "README.md").read_text(encoding="utf-8")
    debian = system(suite)
    debian.install(re.search(r"^sudo apt install (.*libssl3.*)$", readme, re.M)[1])
    debian.install_archive("amd64")
    grants_a_lock(debian, "/usr/local/bin/coordd")


@needs_release
@pytest.mark.campaign
def test_the_arm64_files_grant_a_lock_under_qemu(system, grants_a_lock):
    debian = system("trixie")  # Debian 12's qemu refuses the 64 GiB memory map of the state store.
    debian.shell("dpkg --add-architecture arm64")
    debian.install(f"qemu-user ./{package('arm64')}")
    grants_a_lock(debian, "qemu-aarch64 /usr/bin/coordd")
    debian.install_archive("arm64")
    grants_a_lock(debian, "qemu-aarch64 /usr/local/bin/coordd")


@pytest.fixture
def image(architecture, tmp_path):
    """Unpacks the image as a container engine would. skopeo selects the architecture and verifies the digests."""
    def blob(descriptor):
        return (tmp_path / "blobs" / descriptor["digest"].removeprefix("sha256:")).read_bytes()

    run("skopeo", "--override-arch", architecture, "copy", f"oci-archive:{RELEASE / IMAGE}", f"dir:{tmp_path}/blobs")
    manifest = json.loads((tmp_path / "blobs/manifest.json").read_bytes())
    config = json.loads(blob(manifest["config"]))
    with tempfile.TemporaryDirectory(dir=TREES) as root:
        Path(root).chmod(0o755)
        for layer, digest in zip(manifest["layers"], config["rootfs"]["diff_ids"], strict=True):
            content = gzip.decompress(blob(layer))
            assert digest == f"sha256:{hashlib.sha256(content).hexdigest()}"
            subprocess.run(["tar", "-x", "-C", root], input=content, check=True)
        run("cp", "-a", "/dev/null", "/dev/urandom", f"{root}/dev")
        yield SimpleNamespace(root=Path(root), config=config["config"])


@needs_release
@each_architecture
def test_the_image_has_the_binary_of_the_package_and_the_settings_of_the_dockerfile(image, architecture, tmp_path):
    run("cmp", str(unpack_package(architecture, tmp_path / "package") / "bin/coordd"), str(image.root / "usr/bin/coordd"))
    assert MACHINES[architecture] in run("readelf", "--file-header", str(image.root / "bin/bash"))
    assert {path.name for path in (image.root / "usr/share/doc/coordd").iterdir()} == {
        "LICENSE", NOTICES, "coordd.cdx.json", "coordd.openvex.json"}
    stage, config = (TOP / "deploy/Dockerfile").read_text(encoding="utf-8").rpartition("\nFROM ")[2], image.config
    assert dict(re.findall(r"^(?!RUN|HEALTHCHECK)([A-Z]+) (.*)$", stage, re.M)) == {
        "USER": config["User"], "WORKDIR": config["WorkingDir"], "ENV": " ".join(config["Env"][1:]),
        "VOLUME": " ".join(config["Volumes"]), "EXPOSE": " ".join(config["ExposedPorts"]).replace("/tcp", ""),
        "ENTRYPOINT": json.dumps(config["Entrypoint"]), "CMD": json.dumps(config["Cmd"])}


@needs_release
@pytest.mark.parametrize("architecture", ["amd64"])
def test_the_image_grants_a_lock_and_has_what_compose_and_kubernetes_run(image, grants_a_lock):
    grants_a_lock(image, "/usr/bin/coordd", image.config["User"])
    script = """
        head -c 32 /dev/urandom | base64 >/etc/coordd/cluster-secret
        touch /data/file /tmp/file
        for program in bash cmp find getent grep install sed sha256sum sleep sync tar timeout; do $program --version; done
        openssl verify /usr/share/ca-certificates/mozilla/ISRG_Root_X1.crt
        test "$(TZ=Asia/Tokyo date +%z)" = +0900
        for plugin in /usr/lib/*/sasl2/libgssapiv2.so /usr/lib/*/sasl2/libdigestmd5.so; do ldd $plugin; done"""
    assert "not found" not in run("chroot", f"--userspec={image.config['User']}", str(image.root),
                                  "/usr/bin/env", "-i", *image.config["Env"], "sh", "-ec", script)


@needs_release
def test_a_release_is_refused_on_debian_13(system):
    debian = system("trixie")
    (debian.root / "deploy").mkdir()
    shutil.copy(TOP / "deploy" / "release.sh", debian.root / "deploy")
    output = debian.shell("bash /deploy/release.sh /out 2>&1 || echo status $?")
    assert "must be built on Debian 12" in output and output.endswith("status 1")
    assert not (debian.root / "out").exists()


@pytest.mark.parametrize("arguments, status, message", [
    ([], 2, "output directory is missing"), ([""], 2, "is empty"), (["a", "b"], 2, "more than one"),
    (["--fast", "a"], 2, "unknown option --fast"), (["a", "--build-dir"], 2, "--build-dir needs a directory"),
    (["--repository", "git@example.test:team/coordd", "a"], 2, "--repository needs a URL"),
    (["--build-dir", "a/b", "a"], 2, "outside the output directory"),
    (["--h2o-files", "none", "a"], 1, "none is not a directory"),
    (["--static-files", "none", "a"], 1, "none is not a directory"),
    (["in use"], 1, "in use is not empty"), (["in use/.file"], 1, "is not a directory")])
def test_bad_arguments_change_nothing(tmp_path, arguments, status, message):
    (tmp_path / "in use").mkdir()
    (tmp_path / "in use" / ".file").touch()
    done = subprocess.run(["bash", TOP / "deploy" / "release.sh", *arguments], cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == status and message in done.stderr, done
    assert sorted(path.name for path in tmp_path.rglob("*")) == [".file", "in use"]
