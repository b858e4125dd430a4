"""Bad disks: full, failing, hanging."""

import contextlib
import errno
import os
import re
import shutil
import socket
import subprocess
import threading
import time
from datetime import datetime

import pytest

from tests.support.node import BROKEN, Node, read_answer, until
from tests.support.short_history import shorten_history
from tests.support.small_disk import fill, small_disk  # noqa: F401

SHIM = os.environ.get("TEST_SHIM")
SANITIZED = bool(os.environ.get("TEST_SANITIZE"))


@pytest.fixture
def btrfs(tmp_path):
    """What is deleted there gives its room back with the next commit: each second, not each half minute."""
    if not shutil.which("mkfs.btrfs"):
        pytest.skip("no mkfs.btrfs: install btrfs-progs")
    image, disk = tmp_path / "image", tmp_path / "disk"
    disk.mkdir()
    with open(image, "wb") as file:
        file.truncate(130 << 20)
    subprocess.run(["mkfs.btrfs", "-q", str(image)], check=True)
    if subprocess.run(["mount", "-o", "loop,commit=1", str(image), str(disk)], capture_output=True).returncode:
        pytest.skip("no right to mount an image, or no btrfs in this kernel")
    yield disk
    subprocess.run(["umount", "-l", str(disk)], check=True)


@pytest.fixture
def fuse_overlay(tmp_path):
    """As containers without root have it."""
    if not shutil.which("fuse-overlayfs"):
        pytest.skip("no fuse-overlayfs")
    for name in ("lower", "upper", "work", "disk"):
        (tmp_path / name).mkdir()
    layers = f"lowerdir={tmp_path}/lower,upperdir={tmp_path}/upper,workdir={tmp_path}/work"
    if subprocess.run(["fuse-overlayfs", "-o", layers, str(tmp_path / "disk")], capture_output=True).returncode:
        pytest.skip("no right to mount with fuse-overlayfs")
    yield tmp_path / "disk"
    subprocess.run(["umount", "-l", str(tmp_path / "disk")], check=True)


def make_room(disk):
    (disk / "filler").unlink(missing_ok=True)


def grow(client, tokens, wanted):
    """Takes new locks until the answer is the wanted status; every grant is remembered."""
    number = iter(range(10**6))

    def one():
        name = f"grow{len(tokens)}-{next(number)}"
        status, _, answer = client.request("POST", f"/v1/locks/{name}/acquire?ttl=1h")
        if status == 201:
            tokens[name] = answer["token"]
        return status == wanted

    until(one, f"a new lock is answered {wanted}")


@pytest.mark.parametrize("small_disk", ["100m"], indirect=True)
def test_a_backup_leaves_room_to_the_others(tmp_path, small_disk):
    """It would fit, and then nothing else would: as long as a client takes it."""
    with Node(tmp_path, data=small_disk / "data") as node, node.client() as client:
        for number in range(28):
            assert client.request("PUT", f"/v1/kv/large{number}", os.urandom(1000000))[0] < 300
        with socket.create_connection(("127.0.0.1", node.port), timeout=60) as slow:
            until(lambda: sum(file.stat().st_size for file in node.data.glob("*/data.mdb")) > 28000000, "all is in the state")
            slow.sendall(b"GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n")
            assert slow.recv(100).startswith(b"HTTP/1.1 200 ")
            assert not list(node.data.glob("snap")), "the backup is streamed"
            assert client.request("PUT", "/v1/kv/x", "x")[0] < 300


@pytest.mark.parametrize("small_disk", ["128m"], indirect=True)
def test_a_backup_that_is_taken_slowly_gives_its_room_back(tmp_path, small_disk):
    """Its client sees that it is not whole; nobody else sees anything."""
    with Node(tmp_path, data=small_disk / "data") as node, node.client() as client, socket.socket() as slow:
        for number in range(30):
            assert client.request("PUT", f"/v1/kv/large{number}", os.urandom(1000000))[0] < 300
        slow.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        slow.settimeout(60)
        slow.connect(("127.0.0.1", node.port))
        slow.sendall(b"GET /v1/snapshot HTTP/1.1\r\nHost: localhost\r\n\r\n")
        head = slow.recv(1000)
        assert head.startswith(b"HTTP/1.1 200 ")
        with open(small_disk / "filler", "wb", buffering=0) as filler:
            while "aborting the backups" not in node.log_text():
                filler.write(b"x" * 1000000)
                assert client.request("PUT", "/v1/kv/small", "x")[0] < 300
        until(lambda: os.statvfs(small_disk).f_bavail * 4096 > 30000000, "the room is there again")
        assert client.request("PUT", "/v1/kv/small", "x")[0] < 300
        size = int(re.search(rb"(?i)content-length: (\d+)", head)[1])
        with contextlib.suppress(ConnectionResetError):
            while piece := slow.recv(1000000):
                size -= len(piece)
        assert size > 0


def test_a_full_disk_lets_go_but_does_not_grow(tmp_path, small_disk):
    lets_go(tmp_path, small_disk)


@pytest.mark.campaign
def test_a_full_btrfs_lets_go(tmp_path, btrfs):
    """It writes anew what it changes, and needs room for that, unless it is told not to."""
    lets_go(tmp_path, btrfs)


@pytest.mark.campaign
def test_fuse_overlayfs_serves_with_a_warning(tmp_path, fuse_overlay):
    node = Node(tmp_path, data=fuse_overlay / "data").start()
    token = node.request("POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
    assert "on a pass-through file system" in node.log_text() and "fuse.fuse-overlayfs" in node.log_text()
    node.kill9()
    with node.start():
        assert node.request("GET", f"/v1/locks/a/check?token={token}")[0] == 200


def lets_go(tmp_path, small_disk):
    with Node(tmp_path, data=small_disk / "data") as node, node.client() as client:
        tokens = {}
        for i in range(50):
            status, _, answer = client.request("POST", f"/v1/locks/f{i}/acquire?ttl=1h")
            assert status == 201
            tokens[f"f{i}"] = answer["token"]
        assert client.request("PUT", "/v1/schedules/tick?queue=ticks&every=1s&overlap=allow")[0] == 201
        fill(small_disk)
        grow(client, tokens, 507)
        until(lambda: datetime.fromisoformat(client.request("GET", "/v1/schedules/tick")[2]["next"]).timestamp()
              < time.time() - 1, "no tasks pile up")
        assert client.request("DELETE", "/v1/schedules/tick")[0] == 204
        _, _, answer = client.request("POST", "/v1/locks/refused/acquire?ttl=1h")
        assert answer["code"] == "storage_full" and not answer["retryable"]
        for i in range(25):
            name = f"f{i}"
            assert client.request("POST", f"/v1/locks/{name}/renew?token={tokens[name]}")[0] == 200
            assert client.request("POST", f"/v1/locks/{name}/release?token={tokens.pop(name)}")[0] == 200
        assert client.request("GET", "/v1/locks/f30")[2]["holders"]
        make_room(small_disk)
        grow(client, tokens, 201)  # without a restart
        fill(small_disk)
        grow(client, tokens, 507)
        node.kill9()
        make_room(small_disk)
        node.start()
        with node.client() as again:
            for name, token in tokens.items():
                assert again.request("GET", f"/v1/locks/{name}/check?token={token}")[0] == 200
            assert again.request("GET", "/v1/locks/f3")[2]["holders"] == []


def figure(client, name):
    text = client.request("GET", "/metrics")[2]
    return float(next(line.split()[1] for line in text.splitlines() if line.startswith(f"coordd_{name} ")))


@pytest.mark.parametrize("small_disk", ["200m"], indirect=True)
def test_what_is_deleted_makes_room(tmp_path, small_disk):
    """Twice, and without a restart, though the file of the state does not shrink: there is no room for a copy."""
    value = os.urandom(900_000)
    with Node(tmp_path, data=small_disk / "data") as node, node.client() as client:
        assert client.request("PUT", "/v1/kv/stays", b"here")[0] == 201
        for _ in range(2):
            number = iter(range(100_000))
            # The node may find more space just after a rejection, so the writes continue until the metric agrees.
            until(lambda: client.request("PUT", f"/v1/kv/big{next(number)}", value)[0] == 507
                  and figure(client, "storage_full") == 1, "the disk is full")
            assert client.request("DELETE", "/v1/kv?prefix=big")[0] == 200
            until(lambda: client.request("POST", "/v1/locks/a/acquire?ttl=1s")[0] < 300, "a lock is granted")
            assert client.request("GET", "/v1/kv/stays")[2] == "here"


def delete_much(client):
    """Of what was deleted, watches can still read the newest 64 MiB; more than that is free then."""
    shorten_history(client)
    value = os.urandom(900_000)
    assert client.request("PUT", "/v1/kv/stays", b"here")[0] == 201
    for number in range(200):
        assert client.request("PUT", f"/v1/kv/big{number}", value)[0] == 201
    for _ in range(8):  # A revision above 32 MiB would stay in the history for a grace period.
        assert client.request("DELETE", "/v1/kv?prefix=big&limit=25")[2]["deleted"] == 25


def states(node):
    return [entry for entry in os.listdir(node.data) if entry.startswith("state-")]


def has_shrunk(node, first):
    """In this run of the node or in one before."""
    found = states(node)
    return len(found) == 1 and found != first


def check_small(node, written):
    """So many were answered; the one that was under way may be there, too. How many there are."""
    with node.client() as client:
        assert client.request("GET", "/v1/kv/stays")[2] == "here"
        count = sum(client.request("GET", f"/v1/kv?prefix=small{tens:02}&count_only=true")[2]["count"] for tens in range(100))
        assert count in (written, written + 1)
        return count


def write_until_shrunk(node, first, written):
    """Small keys from that number on; how many there are when its file has shrunk, or when it has ended."""
    with contextlib.suppress(*BROKEN), node.client() as client:
        while not has_shrunk(node, first):
            assert client.request("PUT", f"/v1/kv/small{written:06}", b"x")[0] == 201
            written += 1
    return written


def test_a_file_that_is_mostly_empty_shrinks(tmp_path):
    with Node(tmp_path) as node, node.client() as client:
        first = states(node)
        delete_much(client)
        written = write_until_shrunk(node, first, 0)
        assert has_shrunk(node, first), node.log_text()
        until(lambda: figure(client, "state_bytes") < 120e6, "of 180 MB, half was free when the copy began, or more")
        node.kill9()
        node.start()
        check_small(node, written)


def shimmed(tmp_path, data=None, **files):
    if not SHIM or SANITIZED:
        pytest.skip("the shim goes with the plain build")
    return Node(tmp_path, data=data, environment={f"SHIM_{k.upper()}": str(v) for k, v in files.items()}, preload=SHIM)


def test_a_node_that_is_killed_while_its_file_shrinks_goes_on(tmp_path):
    """Each time after a fifth more changes of its directory, and flushes; until all is done before."""
    with shimmed(tmp_path) as node:
        first = states(node)
        with node.client() as client:
            delete_much(client)
        node.kill9()
        written = killed = 0
        changes = 60
        while not has_shrunk(node, first):
            node.environment["SHIM_KILL"] = str(changes)
            node.start()
            written = write_until_shrunk(node, first, written)
            killed += "compaction started" in node.log_text() and not has_shrunk(node, first)
            node.kill9()
            del node.environment["SHIM_KILL"]
            node.start()
            written = check_small(node, written)
            node.kill9()
            changes += changes // 5
        assert killed > 2


def test_a_failing_disk_ends_the_process(tmp_path):
    trigger = tmp_path / "fail"
    node = shimmed(tmp_path, fail=trigger).start()
    with node.client() as client:
        _, _, kept = client.request("POST", "/v1/locks/kept/acquire?ttl=1h")
        trigger.touch()
        try:
            status, _, _ = client.request("POST", "/v1/locks/lost/acquire?ttl=1h")
            assert status >= 500
        except OSError:
            pass
        except Exception as error:  # the connection ended with the process
            assert "Remote end closed" in str(error) or "Connection" in type(error).__name__
    assert node.wait_exit() != 0
    assert "fatal" in node.log_text()
    trigger.unlink()
    node.start()
    assert node.request("GET", f"/v1/locks/kept/check?token={kept['token']}")[0] == 200
    assert node.stop() == 0


def test_a_hanging_disk_is_answered_and_ended_by_the_watchdog(tmp_path):
    trigger = tmp_path / "hang"
    node = shimmed(tmp_path, hang=trigger).start()
    answers = []

    def ask():
        answers.append(node.request("POST", "/v1/locks/a/acquire?ttl=1h"))

    trigger.touch()
    asking = threading.Thread(target=ask)
    asking.start()
    until(lambda: node.request("GET", "/livez")[0] == 503, "/livez tells", pause_s=0.05)
    assert node.request("GET", "/version")[0] == 200
    asking.join()
    status, _, answer = answers[0]
    assert status == 504 and answer["code"] == "outcome_unknown" and answer["retryable"]
    assert node.wait_exit() == 1
    assert "is stuck" in node.log_text()
    trigger.unlink()
    node.start()
    assert node.stop() == 0


def commits(client):
    return figure(client, "state_commit_duration_seconds_count")


def test_a_hanging_commit_of_the_state_only_slows_down_writes_that_pile_up(tmp_path):
    hang = tmp_path / "hang"
    with shimmed(tmp_path, hang=hang, state_only=1) as node, node.client() as client, node.client() as writer:
        token = client.request("POST", "/v1/locks/a/acquire?ttl=1h")[2]["token"]
        until(lambda: figure(client, "state_rows_dirty") == 0, "the state is committed")
        before = commits(client)
        hang.touch()
        for number in range(35):  # The commit takes up to 1 MiB, and the rest fills more than half of the initial limit.
            assert writer.request("PUT", f"/v1/kv/large{number}", os.urandom(100000))[0] == 201
        began = time.monotonic()
        writer.send("PUT", "/v1/kv/held", "x")
        assert client.request("POST", f"/v1/locks/a/renew?token={token}")[0] == 200
        assert client.request("GET", "/v1/kv/large34")[0] == 200
        assert read_answer(writer.connection)[0] == 201
        assert time.monotonic() - began > 0.09, "the write is held for a heartbeat interval"
        assert commits(client) == before
        node.kill9()
        hang.unlink()
        node.start()
        assert node.request("GET", "/v1/kv?prefix=&count_only=true")[2]["count"] == 36


def test_an_error_in_the_paced_writeback_of_the_state_ends_the_process(tmp_path):
    """The kernel reports the error only once, so the flush that follows would succeed."""
    node = shimmed(tmp_path, writeback_errno=errno.EIO).start()
    with contextlib.suppress(*BROKEN):
        node.request("PUT", "/v1/kv/large", os.urandom(1000000))
    assert node.wait_exit(20) != 0
    assert "the state cannot be used (commit: Input/output error)" in node.log_text()


def test_a_failed_flush_of_the_state_ends_the_process_although_the_disk_is_nearly_full(tmp_path, small_disk):
    """The flush may have lost the meta page of the previous commit, so a retry must not count that commit as durable."""
    fail = tmp_path / "fail"
    node = shimmed(tmp_path, data=small_disk / "data", fail=fail, state_only=1).start()
    try:
        with open(node.data / "state-1/data.mdb", "ab") as state:  # With free pages, the commit is expected to fit.
            state.write(bytes(4 << 20))
        assert node.request("PUT", "/v1/kv/a", "x")[0] == 201
        with node.client() as client:
            until(lambda: figure(client, "state_rows_dirty") == 0, "the state is committed")
        (small_disk / "spare").write_bytes(b"x" * 500000)
        fill(small_disk)
        (small_disk / "spare").unlink()
        fail.touch()
        with contextlib.suppress(*BROKEN):
            node.request("DELETE", "/v1/kv/a")
        until(lambda: re.search("cannot be used|stay in memory", node.log_text()), "the commit has failed")
        assert "stay in memory" not in node.log_text()
        assert node.wait_exit() != 0
    finally:
        node.kill9()


@pytest.mark.campaign
def test_the_commits_of_a_slow_disk_stay_short(tmp_path):
    """At this rate, one commit of all values would block the node until the requests time out."""
    rate = tmp_path / "rate"
    rate.write_text("2000000")
    with shimmed(tmp_path, rate=rate, state_only=1) as node, node.client() as client:
        for number in range(50):
            assert client.request("PUT", f"/v1/kv/large{number}", os.urandom(1000000))[0] == 201
        until(lambda: figure(client, "state_rows_dirty") == 0, "the state is committed")


def begin_long_commit(client, rate):
    """Raises the buffer's limit on a fast disk, and then slows the disk down. The commit takes at least 30 s."""
    for number in range(8):  # The fastest commit sets the limit, and a busy machine can delay any one of them.
        assert client.request("PUT", f"/v1/kv/fast{number}", os.urandom(1000000))[0] == 201
        until(lambda: figure(client, "state_rows_dirty") == 0, "the state is committed")
    hang = rate.with_name("hang")
    hang.touch()
    for number in range(45):  # The commit that hangs takes up to 9 of these, and the next one takes the rest.
        assert client.request("PUT", f"/v1/kv/large{number}", os.urandom(1000000))[0] == 201
    before = commits(client)
    rate.write_text("1200000")
    hang.unlink()
    until(lambda: commits(client) > before, "the long commit begins")


@pytest.fixture
def long_commit(tmp_path, request):
    rate = tmp_path / "rate"
    with shimmed(tmp_path, rate=rate, hang=tmp_path / "hang", state_only=1, **getattr(request, "param", {})) as node:
        with node.client() as client:
            begin_long_commit(client, rate)
        yield node


def longest_turn_during_commit(node):
    """Returns the greatest age of a turn in seconds, and checks that the commit outlasted the watchdog's limits."""
    with node.client() as client:
        before, began = commits(client), time.monotonic()
        longest, alive = 0, began
        while commits(client) == before:
            status, _, answer = client.request("GET", "/livez")
            if status == 200:
                alive = time.monotonic() - answer["turn_age_ms"] / 1000
            longest = max(longest, time.monotonic() - alive)
            time.sleep(0.1)
    assert time.monotonic() - began > 17
    return longest


@pytest.mark.campaign
@pytest.mark.parametrize("long_commit", [{}, {"writeback_errno": errno.ENOSYS}, {"writeback_errno": 0}], indirect=True,
                         ids=["ordinary", "sync_file_range is rejected", "sync_file_range is ignored"])
def test_a_node_keeps_serving_during_a_long_commit_on_a_disk_that_suddenly_became_slow(long_commit):
    assert longest_turn_during_commit(long_commit) < 5
    assert long_commit.request("PUT", "/v1/kv/after", "x")[0] == 201


def fill_buffer(node):
    """The node blocks when the buffer reaches its limit, which the slow commit before has lowered."""
    with node.client() as client:
        for number in range(70):
            client.send("PUT", f"/v1/kv/more{number}", os.urandom(1000000))
            if read_answer(client.connection)[0] == 504:
                return
    pytest.fail("the buffer exceeds its limit")


@pytest.mark.campaign
def test_the_watchdog_spares_a_node_that_blocks_on_a_slow_commit(long_commit):
    fill_buffer(long_commit)
    assert longest_turn_during_commit(long_commit) > 12
    assert long_commit.request("GET", "/v1/kv?prefix=large&count_only=true")[2]["count"] == 45


@pytest.mark.campaign
@pytest.mark.parametrize("blocked", [False, True], ids=["serving", "blocked"])
def test_a_shutdown_waits_for_a_slow_commit(long_commit, blocked):
    if blocked:
        fill_buffer(long_commit)
    began = time.monotonic()
    assert long_commit.stop() == 0, long_commit.log_text()
    assert time.monotonic() - began > 10


@pytest.mark.campaign
@pytest.mark.parametrize("stopping", [False, True], ids=["serving", "stopping"])
def test_the_watchdog_ends_a_node_whose_slow_commit_stops_making_progress(long_commit, tmp_path, stopping):
    (tmp_path / "rate").write_text("1000")
    if stopping:
        assert long_commit.stop() == 1
    else:  # The log still makes progress, which must not hide the commit's hang.
        with contextlib.suppress(*BROKEN), long_commit.client() as client:
            until(lambda: client.request("PUT", "/v1/kv/small", "x")[0] >= 500, "the process ends", pause_s=0.2)
        assert long_commit.wait_exit() == 1
    assert ("did not stop in time" if stopping else "a commit of the state is stuck") in long_commit.log_text()


@pytest.mark.campaign
def test_a_commit_of_the_state_that_hangs_for_long_is_ended_by_the_watchdog(tmp_path):
    hang = tmp_path / "hang"
    node = shimmed(tmp_path, hang=hang, state_only=1).start()
    hang.touch()
    assert node.request("PUT", "/v1/kv/a", "x")[0] == 201
    assert node.wait_exit() == 1
    assert "is stuck" in node.log_text()
    hang.unlink()
    with node.start():
        assert node.request("GET", "/v1/kv/a")[2] == "x"


@pytest.mark.parametrize("what, is_free", [
    ("locks/x/acquire?", lambda seen: not seen["holders"]),
    ("elections/x/campaign?candidate=c&", lambda seen: not seen["leader"]),
    ("once/x/begin?", lambda seen: seen["state"] == "open")], ids=["lock", "election", "once"])
def test_who_left_before_the_answer_holds_nothing_by_a_lease_it_named(tmp_path, what, is_free):
    """The client may keep the lease for other things, and would wait for itself."""
    hang = tmp_path / "hang"
    with shimmed(tmp_path, hang=hang) as node, node.client() as client:
        lease = client.request("POST", "/v1/leases?ttl=1h")[2]["lease"]
        hang.touch()
        gone = node.client()
        gone.send("POST", f"/v1/{what}lease={lease}&wait=1m")
        until(lambda: figure(client, "http_requests_under_way") == 1, "it is under way")
        gone.close()
        until(lambda: figure(client, "http_clients_gone_total") == 1, "it left")
        hang.unlink()
        until(lambda: is_free(client.request("GET", f"/v1/{what.rpartition('/')[0]}")[2]), "it is given back")


@pytest.mark.parametrize("await_warning", [False, pytest.param(True, marks=pytest.mark.campaign)])
def test_on_a_slow_disk_the_dead_go_while_others_write(tmp_path, await_warning):
    """Each flush takes longer than a heartbeat interval, and there is always something to flush."""
    slow = tmp_path / "slow"
    slow.write_text("130")
    with shimmed(tmp_path, slow=slow) as node, node.client() as client:
        over = threading.Event()

        def write(name):
            with node.client() as writer:
                while not over.is_set():
                    assert writer.request("PUT", f"/v1/kv/{name}", b"x")[0] in (200, 201)

        writers = [threading.Thread(target=write, args=(f"w{i}",)) for i in range(4)]
        for writer in writers:
            writer.start()
        try:
            assert client.request("PUT", "/v1/groups/g/members/dead?ttl=1s")[0] == 201
            assert client.request("POST", "/v1/locks/x/acquire?ttl=1s")[0] == 201
            assert client.request("POST", "/v1/locks/x/acquire?ttl=10m&wait=10m")[0] == 201
            until(lambda: client.request("GET", "/v1/groups/g/members/dead")[2]["state"] == "failed", "it failed")
            if await_warning:  # the warning takes about 15 s to appear and to clear
                until(lambda: figure(client, "disk_slow") == 1 and "the disk is slow" in node.log_text(), "it says that it is slow")
                slow.write_text("0")
                until(lambda: figure(client, "disk_slow") == 0 and "no longer slow" in node.log_text(), "it is well again")
        finally:
            over.set()
            for writer in writers:
                writer.join()
