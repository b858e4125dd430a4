"""backup, restore and recover as commands: refusals, broken servers, and a kill after any change of the directory."""

import bz2
import errno
import gzip
import http.server
import itertools
import lzma
import os
import re
import shutil
import signal
import socket
import subprocess
import threading
import zipfile
from datetime import datetime

import pytest

from tests.support.backups import coordd
from tests.support.node import Node, binary, preloading
from tests.support.waiting import printed_join

SHIM = os.environ.get("TEST_SHIM")
plain = pytest.mark.skipif(not SHIM or bool(os.environ.get("TEST_SANITIZE")), reason="the shim goes with the plain build")
KEYS = 30


@pytest.fixture
def saved(tmp_path, run):
    """A backup of a node with some keys, and the directory of that node, which was killed."""
    with Node(tmp_path / "old") as node:
        with node.client() as client:
            for number in range(KEYS):
                assert client.request("PUT", f"/v1/kv/k{number}", f"{number}")[0] < 300
        assert run("backup", tmp_path / "file", "--endpoints", f"http://127.0.0.1:{node.port}") == (0, "")
        node.kill9()
    return tmp_path / "file"


def has_all(node):
    with node.client() as client:
        assert all(client.request("GET", f"/v1/kv/k{number}")[0] == 200 for number in range(KEYS))
    return node.request("GET", "/version")[2]["cluster_id"]


class Served(http.server.BaseHTTPRequestHandler):
    """Gives what the server has as `file`, and says that there are `size` bytes of it."""

    def do_GET(self):
        self.send_response(self.server.status)
        self.send_header("Coord-Node", "n1")
        self.send_header("Content-Length", str(self.server.size))
        self.end_headers()
        self.wfile.write(self.server.file)

    def do_POST(self):
        self.send_response(204)
        self.send_header("Coord-Node", "n1")
        self.end_headers()

    def log_message(self, *_):
        pass


@pytest.fixture
def serve():
    servers = []

    def make(file, status=200, size=None):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Served)
        server.file, server.status, server.size = file, status, size or len(file)
        threading.Thread(target=server.serve_forever).start()
        servers.append(server)
        return f"http://127.0.0.1:{server.server_port}"

    yield make
    for server in servers:
        server.shutdown()
        server.server_close()


def test_a_backup_is_whole_or_none(saved, serve, run, tmp_path):
    good = saved.read_bytes()
    flipped = bytearray(good)
    flipped[len(good) // 2] ^= 1
    refusal = b'{"title":"t","status":507,"detail":"make room there"}'
    target = tmp_path / "target"
    target.write_text("an older one")
    for url, why in [(serve(good[:-1], size=len(good)), "transfer closed"), (serve(good[:-1]), "is truncated after"),
                     (serve(good + b"x"), "has extra data after its end"), (serve(bytes(flipped)), "is damaged before byte"),
                     (serve(b"<html>"), "is not a coordd backup"), (serve(refusal, 507), "status 507: make room there"),
                     ("http://127.0.0.1:1", "is the node running there?")]:
        code, said = run("backup", target, "--endpoints", url)
        assert code == 3 and why in said and said.count("\n") == 1, said
        assert target.read_text() == "an older one" and not list(tmp_path.glob("target.*"))
    url = serve(good)
    assert run("backup", target, environment={"COORDD_ENDPOINTS": f"http://127.0.0.1:1,{url}/"})[0] == 0
    assert target.read_bytes() == good
    done = subprocess.run([binary(), "backup", "-", f"--endpoints={url}"], capture_output=True, timeout=60, check=True)
    assert done.stdout == good
    assert run("backup", tmp_path, "--endpoints", url)[0] == 1 and run("backup", "/dev/null", "--endpoints", url)[0] == 1


def test_a_killed_backup_leaves_no_more_than_one_file(saved, serve, run, tmp_path):
    good = saved.read_bytes()
    half = serve(good[:-100], size=len(good))
    target, part = tmp_path / "target", tmp_path / "target.part"
    for _ in range(2):
        with socket.create_server(("127.0.0.1", 0)) as slow:
            slow.settimeout(60)
            command = [binary(), "backup", str(target), "--endpoints", f"http://127.0.0.1:{slow.getsockname()[1]}"]
            with subprocess.Popen(command) as killed, slow.accept()[0]:  # it has begun, and gets nothing
                code, said = run("backup", target, "--endpoints", half)
                assert code == 1 and "is being written by another coordd backup" in said
                killed.send_signal(signal.SIGKILL)
        assert [path.name for path in tmp_path.glob("target*")] == ["target.part"]
    part.write_bytes(good * 2)
    assert run("backup", target, "--endpoints", serve(good)) == (0, "")
    assert target.read_bytes() == good and not part.exists()


def test_a_link_stays_one(saved, serve, run, tmp_path):
    url = serve(saved.read_bytes())
    (tmp_path / "disk").mkdir()
    link, file = tmp_path / "link", tmp_path / "disk" / "file"
    link.symlink_to("disk/file")
    code, said = run("backup", link, "--endpoints", url)
    assert code == 1 and "broken symbolic link" in said and said.count("\n") == 1, said
    file.write_text("an older one")
    assert run("backup", link, "--endpoints", url) == (0, "")
    assert link.is_symlink() and file.read_bytes() == saved.read_bytes()
    assert [path.name for path in file.parent.iterdir()] == ["file"]


def test_blanks_between_endpoints(saved, serve, run, tmp_path):
    assert run("backup", tmp_path / "target", "--endpoints", f" http://127.0.0.1:1, {serve(saved.read_bytes())} ") == (0, "")


@plain
def test_a_backup_succeeds_in_a_sandbox_that_rejects_sync_file_range(tmp_path, run):
    with Node(tmp_path / "node") as node:
        assert node.request("PUT", "/v1/kv/large", "x" * 1000000)[0] == 201

        def back_up(error):
            return run("backup", tmp_path / "file", "--endpoints", f"http://127.0.0.1:{node.port}",
                       environment={**preloading(SHIM), "SHIM_WRITEBACK_ERRNO": str(error)})

        code, message = back_up(errno.EIO)
        assert code != 0 and "Input/output error" in message and not (tmp_path / "file").exists()
        for error in errno.ENOSYS, errno.EPERM:
            assert back_up(error) == (0, "")
            assert (tmp_path / "file").stat().st_size > 1000000


@plain
def test_a_large_backup_is_flushed_in_steps_where_sync_file_range_is_ignored(tmp_path, run):
    """A node on the same disk would wait behind one large flush. The shim fails only the flushes between the steps."""
    environment = {**preloading(SHIM), "SHIM_WRITEBACK_ERRNO": "0", "SHIM_FAIL": str(tmp_path)}
    with Node(tmp_path / "node") as node:
        command = "backup", tmp_path / "file", "--endpoints", f"http://127.0.0.1:{node.port}"
        assert run(*command, environment=environment) == (0, "")
        for number in range(3):
            assert node.request("PUT", f"/v1/kv/large{number}", "x" * 1000000)[0] == 201
        code, message = run(*command, environment=environment)
        assert code != 0 and "Input/output error" in message


@plain
def test_a_file_system_without_locks(saved, serve, run, tmp_path):
    """Two at once do not write to the same file."""
    target, url = tmp_path / "target", serve(saved.read_bytes())
    without = {**preloading(SHIM), "SHIM_LOCKLESS": "1"}
    with socket.create_server(("127.0.0.1", 0)) as slow:
        slow.settimeout(60)
        command = [binary(), "backup", str(target), "--endpoints", f"http://127.0.0.1:{slow.getsockname()[1]}"]
        with subprocess.Popen(command, env=os.environ | without) as other, slow.accept()[0]:
            assert run("backup", target, "--endpoints", url, environment=without) == (0, "")
            assert len(list(tmp_path.glob("target.part*"))) == 1
            other.terminate()
    assert target.read_bytes() == saved.read_bytes() and not list(tmp_path.glob("target.*"))


@pytest.mark.campaign
def test_a_node_that_is_silent_is_left_for_the_next(saved, serve, run, tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        url = f"http://127.0.0.1:{silent.getsockname()[1]}"
        code, said = run("backup", tmp_path / "target", "--endpoints", url)
        assert code == 3 and "stopped responding" in said
        assert run("backup", tmp_path / "target", "--endpoints", f"{url},{serve(saved.read_bytes())}") == (0, "")


def test_what_is_no_whole_backup_is_not_restored(saved, run, tmp_path):
    good = saved.read_bytes()
    for data, why in [(good[:-1], "is truncated after"), (good + b"\0", "has extra data after its end"), (b"", "is empty"),
                      (good[:100] + b"x" + good[101:], "is damaged before byte"), (b"text" * 50, "is not a coordd backup")]:
        (tmp_path / "bad").write_bytes(data)
        code, said = run("restore", tmp_path / "bad", "--data-dir", tmp_path / "new")
        assert code == 1 and why in said and said.count("\n") == 1, said
        assert not (tmp_path / "new").exists()
    code, said = run("restore", saved, "--data-dir", tmp_path / "old" / "data")
    assert code == 1 and "is not empty" in said
    code, said = run("restore", tmp_path / "none", "--data-dir", tmp_path / "new")
    assert code == 1 and "No such file" in said
    (tmp_path / "new").mkdir()
    os.mkfifo(tmp_path / "pipe")
    code, said = run("restore", tmp_path / "pipe", "--data-dir", tmp_path / "new")
    assert code == 1 and "write it to a file first" in said and not list((tmp_path / "new").iterdir())


def test_a_compressed_backup_is_named(saved, run, tmp_path):
    good = saved.read_bytes()
    with zipfile.ZipFile(tmp_path / "archive", "w") as archive:
        archive.writestr("backup", good)
    for name, data in [("gzip", gzip.compress(good)), ("gzip", gzip.compress(b"")), ("xz", lzma.compress(good, preset=0)),
                       ("bzip2", bz2.compress(good)), ("zip", (tmp_path / "archive").read_bytes()),
                       ("zstd", bytes.fromhex("28b52ffd") + good), ("lz4", bytes.fromhex("04224d18") + good)]:
        (tmp_path / "nightly").write_bytes(data)
        code, said = run("restore", tmp_path / "nightly", "--data-dir", tmp_path / "new")
        assert code == 1 and f"compressed with {name}; decompress it" in said, said
        assert not (tmp_path / "new").exists()


def first_revision(directory):
    return int(re.search(r"created a new data directory.* applied=(\d+)", (directory / "log").read_text())[1])


def test_restore_and_recover_say_what_they_turn_back(saved, tmp_path):
    for command in (["restore", saved, "--data-dir", tmp_path / "new"], ["recover", "--data-dir", tmp_path / "old" / "data"]):
        said = subprocess.run([binary(), *command], capture_output=True, text=True, check=True).stdout
        revision, when = re.search(r"ends at revision (\d+), written at (\S+)Z", said).groups()
        assert KEYS <= int(revision) - first_revision(tmp_path / "old") < 10 * KEYS
        assert abs(datetime.fromisoformat(when + "+00:00").timestamp() - saved.stat().st_mtime) < 600
        assert all(word in said for word in ("Counters", "tasks", "locks", "idempotency key")), said


def test_wrong_use(run, tmp_path):
    for command in (["backup"], ["restore"], ["recover", "a"], ["backup", "a", "--endpoint", "b"],
                    ["restore", "a", "--dir", "b"]):
        assert run(*command)[0] == 2, command
    for command in ("backup", "restore", "recover"):
        assert run(command, "--help") == (0, "")
    (tmp_path / "empty").mkdir()
    code, said = run("recover", "--data-dir", tmp_path / "empty")
    assert code == 1 and "holds no data of a node" in said


def test_rejoin_fails_with_the_procedure_for_a_lost_disk(saved, run):
    data = saved.parent / "old" / "data"
    code, said = run("recover", "--rejoin", "--data-dir", data)
    assert code == 2 and "stop the node, move its data directory away, and start it again" in said
    with Node(data.parent) as node:
        has_all(node)


@pytest.mark.parametrize("settings, address", [
    ("", "HOST:7401"), ("peer-listen = 0.0.0.0:7501", "HOST:7401"), ("peer-listen = 127.0.0.1:7501", "127.0.0.1:7501"),
    ("peer-listen = :7501\nadvertise-peer = localhost:7502", "localhost:7502")])
def test_restore_and_recover_print_the_setting_for_the_other_nodes(saved, tmp_path, settings, address):
    (tmp_path / "settings").write_text(settings + "\n")
    for command in ["restore", saved], ["recover"]:
        assert printed_join(coordd(*command, "--data-dir", tmp_path / "new", "--config", tmp_path / "settings")) == address


def test_a_node_that_differed_is_not_recovered_unseen(saved, run):
    data = saved.parent / "old" / "data"
    (data / "differs").write_text("why")
    code, said = run("recover", "--data-dir", data)
    assert code == 1 and "differs: the state of this node differed" in said
    (data / "differs").unlink()
    assert run("recover", "--data-dir", data)[0] == 0


def owners(directory):
    return {(path.stat().st_uid, path.stat().st_gid) for path in [directory, *directory.rglob("*")]}


@pytest.mark.skipif(os.geteuid() != 0, reason="only root makes files for others")
def test_what_root_makes_belongs_to_who_runs_the_node(saved, run, tmp_path):
    """As systemd has it: the service's directory lies in one that only root can enter."""
    private = tmp_path / "private"
    service = private / "coordd"
    service.mkdir(parents=True)
    private.chmod(0o700)
    os.chown(service, 1234, 5678)
    assert run("restore", saved, "--data-dir", service / "data")[0] == 0
    assert owners(service / "data") == {(1234, 5678)}
    assert run("recover", "--data-dir", service / "data")[0] == 0
    assert owners(service / "data") == {(1234, 5678)}
    assert run("restore", saved, "--data-dir", private / "data")[0] == 0
    assert owners(private / "data") == {(os.geteuid(), os.getegid())}


@plain
def test_a_clock_that_is_behind(saved, run, tmp_path):
    """Of a new machine before it has asked for the time: seconds since 1970, or some hours."""
    for hours, code, words in [(-499000, 1, "set the clock, then try again"), (-2, 0, "the clock of this machine is behind")]:
        (tmp_path / "ahead").write_text(str(hours * 3600))
        environment = {**preloading(SHIM), "SHIM_AHEAD": str(tmp_path / "ahead")}
        done, said = run("restore", saved, "--data-dir", tmp_path / "new", environment=environment)
        assert done == code and words in said, said


def killed_after(number, *arguments):
    """Runs the command until it has changed the directory so many times. True: it came to its end."""
    environment = {k: v for k, v in os.environ.items() if not k.startswith("COORDD_")}
    done = subprocess.run([binary(), *map(str, arguments)], env=environment | {**preloading(SHIM), "SHIM_KILL": str(number)},
                          capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode in (0, -9), done.stderr
    return done.returncode == 0


@plain
def test_a_restore_that_was_killed_is_begun_anew(saved, run, tmp_path):
    ended = 0
    for number in itertools.count(1):
        directory = tmp_path / f"new{number}"
        directory.mkdir()
        data = directory / "data"
        if killed_after(number, "restore", saved, "--data-dir", data):
            break
        if (data / "restoring").exists():
            code, said = run("serve", "--data-dir", data, "--listen", "127.0.0.1:0")
            assert code == 1 and "an incomplete restore" in said, said
            assert run("restore", saved, "--data-dir", data)[0] == 0
        elif (data / "log").exists():
            ended += 1  # all was done but to say so
        else:
            continue
        if number % 5 == 0 or ended == 1:
            with Node(directory) as node:
                has_all(node)
        shutil.rmtree(directory)
    assert number > 20 and ended < 5


@plain
def test_a_recovery_that_was_killed_leaves_the_old_or_the_new(saved, run, tmp_path):
    old = saved.parent / "old" / "data"
    clusters = []
    for number in itertools.count(1):
        directory = tmp_path / f"new{number}"
        shutil.copytree(old, directory / "data")
        ended = killed_after(number, "recover", "--data-dir", directory / "data")
        with Node(directory) as node:
            clusters.append(has_all(node))
            revision = node.request("GET", "/v1/cluster")[2]["commit_index"]
            assert (revision > first_revision(old.parent) + 10 * KEYS) == (clusters[-1] != clusters[0])
        shutil.rmtree(directory)
        if ended:
            break
    assert number > 10 and clusters.count(clusters[0]) > 5 and clusters[-1] != clusters[0]
    changes = [i for i, cluster in enumerate(clusters) if cluster != clusters[0]]
    assert changes == list(range(changes[0], len(clusters)))  # from one moment on
    assert run("recover", "--data-dir", old)[0] == 0
