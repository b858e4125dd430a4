"""`cmake --install`, into a place of its own: what is there works from anywhere, and knows where it is. The package as a file.
setup.sh on a machine of which it is told by scripts."""

import os
import re
import subprocess

import pytest

from tests.support.node import TOP, Node


def run(*command, **options):
    done = subprocess.run([str(word) for word in command], capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{done.args} exited with {done.returncode}:\n{done.stdout}{done.stderr}"
    return done.stdout


@pytest.fixture(scope="module")
def prefix(tmp_path_factory):
    place = tmp_path_factory.mktemp("prefix")
    install(place)
    return place


def install(place):
    return run("cmake", "--install", os.environ["TEST_BUILD"], "--prefix", place)


def listed(prefix, *command):
    """Commands, or options of one, as the program lists them."""
    return re.findall(r"^  ([a-z][a-z-]*|--[a-z-]+) ", run(prefix / "bin" / "coordd", *command), re.M)


def test_it_runs_with_its_settings(prefix, tmp_path, monkeypatch):
    monkeypatch.setenv("TEST_COORDD", str(prefix / "bin" / "coordd"))
    with Node(tmp_path, "--config", str(prefix / "etc" / "coordd" / "coordd.conf")) as node:
        assert node.request("POST", "/v1/locks/deploy/acquire?ttl=30s")[0] == 201


def test_the_unit_and_the_settings_know_the_place(prefix):
    for name in ("lib/systemd/system/coordd.service", "lib/systemd/system/coordd-backup.service", "etc/coordd/coordd.conf"):
        text = (prefix / name).read_text(encoding="utf-8")
        assert f"{prefix}/etc/coordd" in text
        assert "/usr/" not in text and " /etc/" not in text


def test_every_service_manager_allows_the_same_time_for_a_shutdown():
    limits = {"coordd.service": r"TimeoutStopSec=(\d+)", "docker-compose.yml": r"stop_grace_period: (\d+)s",
              "kubernetes/coordd.yaml": r"terminationGracePeriodSeconds: (\d+)"}
    assert len({re.search(limit, (TOP / "deploy" / name).read_text(encoding="utf-8"))[1] for name, limit in limits.items()}) == 1


def test_every_setting_of_the_file_is_taken(prefix, tmp_path):
    """Also those that stand in it as comments."""
    text = (prefix / "etc" / "coordd" / "coordd.conf").read_text(encoding="utf-8")
    settings = re.findall(r"^# ([a-z-]+) = \S+$", text, re.M)
    assert len(settings) == 16 and set(settings) <= {flag[2:] for flag in listed(prefix, "serve", "--help")}


def test_settings_that_are_there_stay(prefix):
    settings = prefix / "etc" / "coordd" / "coordd.conf"
    before = settings.read_text(encoding="utf-8")
    settings.write_text("log-level = warn\n", encoding="utf-8")
    install(prefix)
    assert settings.read_text(encoding="utf-8") == "log-level = warn\n"
    settings.write_text(before, encoding="utf-8")


def test_the_manual_has_every_command_and_option(prefix):
    page = prefix / "share" / "man" / "man1" / "coordd.1"
    done = subprocess.run(["groff", "-man", "-Tascii", "-ww", page], capture_output=True, text=True, check=True)
    assert done.stderr == ""
    text = re.sub(r"\x1b\[\d+m|.\x08", "", done.stdout)
    commands = listed(prefix, "help")
    assert {"serve", "init", "health"} <= set(commands)
    for command in commands:
        assert f"coordd {command}" in text or command == "version"
        for option in listed(prefix, command, "--help") if command != "version" else []:
            assert option in text, (command, option)


@pytest.mark.parametrize("words, expected", [
    (["ser"], {"serve"}), (["serve", "--data"], {"--data-dir"}), (["serve", "--peer-c"], {"--peer-cert", "--peer-ca"}),
    (["dance", "--"], set()), (["back"], {"backup"}), (["import-"], {"import-zookeeper"}),
    (["ini"], {"init"}), (["init", "--wa"], {"--wait"}), (["que"], {"queue", "queues"}), (["tasks", "q", "--gr"], {"--group"}),
    (["schedule"], {"schedule", "schedules"}), (["queue", "red"], {"redrive"}), (["queue", "list_t"], {"list_tasks"}),
    (["schedule", "r"], {"run", "resume"}), (["queue", "pause", "q", "--fi"], {"--field"}), (["lock", "acq"], set()),
    (["call", "queue.pause", "--fe"], {"--fence"}), (["queue", "pause", "res"], set())], ids=" ".join)
def test_bash_completes(prefix, words, expected):
    script = '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _coordd; printf "%s\\n" "${COMPREPLY[@]}"'
    completion = prefix / "share" / "bash-completion" / "completions" / "coordd"
    assert set(run("bash", "-c", script, completion, prefix / "bin" / "coordd", *words).split()) == expected


def test_everybody_may_read_what_a_careful_user_installs(tmp_path):
    run("cmake", "--install", os.environ["TEST_BUILD"], "--prefix", tmp_path / "prefix", umask=0o077)
    closed = [str(path) for path in (tmp_path / "prefix").rglob("*") if path.stat().st_mode & 0o044 != 0o044]
    assert not closed


def test_the_package_is_readable_and_depends_on_what_the_program_loads(tmp_path):
    run("cpack", "-B", tmp_path, cwd=os.environ["TEST_BUILD"], umask=0o077)
    package = tmp_path / "coordd.deb"
    files = [line for line in run("dpkg-deb", "-c", package).splitlines() if not line.endswith(" ./usr/")]  # which is there
    assert len(files) > 10
    assert all(re.match(r"(drwxr-xr-x|-rw[x-]r-[x-]r-[x-]) root/root ", line) for line in files), files
    depends = run("dpkg-deb", "-f", package, "Depends")
    needed = run("readelf", "--dynamic", f"{os.environ['TEST_BUILD']}/coordd")
    for library in ("libc", "libcrypt", "libssl", "libh2o-evloop", "libjansson", "liblmdb", "libnghttp2", "libyaml-0", "libzstd",
                    "libsodium", "libunistring"):
        assert bool(re.search(rf"\b{library}-?\d", depends)) == (f"[{library}.so" in needed), (library, depends, needed)


def test_package_versions_follow_the_commits_and_not_the_clock(tmp_path):
    (tmp_path / "coordd").symlink_to(os.path.abspath(f"{os.environ['TEST_BUILD']}/coordd"))
    script = tmp_path / "version.cmake"
    script.write_text(f'include("{TOP}/deploy/debian/control.cmake")\nmessage(STATUS ${{CPACK_DEBIAN_PACKAGE_VERSION}})\n')
    git = ["git", "-C", tmp_path, "-c", "user.name=test", "-c", "user.email=test@example.invalid", "-c", "commit.gpgsign=false"]

    def commit(date):
        run(*git, "add", "CMakeLists.txt")
        run(*git, "commit", "-m", "change", env={**os.environ, "GIT_COMMITTER_DATE": date})

    def version(built_at, *options):
        run("cmake", f"-DSOURCE={tmp_path}", f"-DOUT={tmp_path}/commit.c", "-P", TOP / "deploy" / "commit.cmake")
        return run("cmake", "-DCPACK_PACKAGE_VERSION=0.5.0", f"-DCPACK_COORDD_SOURCE={tmp_path}",
                   "-DCPACK_COORDD_READELF=readelf", f"-DCPACK_COORDD_BUILD={tmp_path}", *options, "-P", script,
                   env={**os.environ, "SOURCE_DATE_EPOCH": str(built_at)}).split()[-1]

    (tmp_path / "CMakeLists.txt").write_text("first")
    assert re.fullmatch(r"0\.5\.0\+\d{8}\.\d{6}", version(1900000000)), "the version of sources without a repository"
    run(*git, "init")
    commit("2026-01-01T12:00:00+0900")
    versions = ["0.1.0+20261201.120000", version(1900000000, "-DCOORDD_RELEASE=ON"), version(1900000000)]
    assert versions[1] == "0.5.0" and versions[2] == version(1800000000)
    (tmp_path / "CMakeLists.txt").write_text("second")
    versions += [version(1800000000), version(1800000001)]
    commit("2026-01-01T04:00:00+0000")
    versions.append(version(1700000000))
    for older, newer in zip(versions, versions[1:]):
        assert subprocess.run(["dpkg", "--compare-versions", older, "lt", newer], check=False).returncode == 0, versions


@pytest.mark.parametrize("body", [b"\x7fELF for another machine", b"#!/bin/sh\n",
                                  b'#!/bin/sh\n[ "$1" = help ] && echo "  serve  runs a node"\n'])
def test_no_manual_is_made_from_a_program_that_does_not_work(tmp_path, body):
    program = tmp_path / "coordd"
    program.write_bytes(body)
    program.chmod(0o755)
    done = subprocess.run(["sh", TOP / "deploy" / "man.sh", program, "0.5.0"], capture_output=True, check=False)
    assert done.returncode == 1 and b"failed or printed nothing" in done.stderr, done


@pytest.fixture
def setup(tmp_path, monkeypatch):
    """setup.sh where only these packages are installed: how it calls apt-get."""
    programs = {"dpkg-query": 'shift 3; for name; do case " $INSTALLED " in *" $name "*) echo installed ;; *) none=1 ;; esac\n'
                              'done; exit $none',
                "apt-get": f'echo "$*" >>{tmp_path}/calls', "sudo": 'exec "$@"', "systemctl": "exit 0"}
    for name, text in programs.items():
        (tmp_path / name).write_text(f"#!/bin/sh\n{text}\n", encoding="ascii")
        (tmp_path / name).chmod(0o755)
    monkeypatch.setenv("PATH", f"{tmp_path}:{os.environ['PATH']}")

    def call(kind, *installed):
        run("bash", TOP / "deploy" / "setup.sh", kind, env={**os.environ, "INSTALLED": " ".join(installed)})
        calls = tmp_path / "calls"
        return calls.read_text(encoding="ascii") if calls.exists() else ""

    return call


def packages(kind):
    rows = [line.split() for line in (TOP / "deploy" / "packages.txt").read_text(encoding="ascii").splitlines()]
    return [row[1].rstrip("?") for row in rows if row[0] == kind]


def test_setup_removes_nothing(setup):
    """Debian's docker.io would take the place of Docker's own packages."""
    kind = re.search(r"^(\w+) +docker\.io ", (TOP / "deploy" / "packages.txt").read_text(encoding="ascii"), re.M)[1]
    others = [name for name in packages(kind) if name not in ("docker.io", "fuse-overlayfs")]
    install = setup(kind, "docker-ce", *others).splitlines()[-1].split()
    assert "--no-remove" in install and "fuse-overlayfs" in install and "docker.io" not in install


def test_setup_does_nothing_where_all_is_there(setup):
    assert setup("build", *packages("build")) == ""
