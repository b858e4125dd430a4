"""Runs each recipe of api/guide/fencing.md, as printed, against the failure that it names."""

import contextlib
import importlib
import json
import os
import re
import signal
import subprocess
import sys
import uuid
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.etcd.programs.program import Program, fetch, from_conda
from tests.support import pip
from tests.support.cluster import STEADY, Cluster, free_ports
from tests.support.node import TOP, Node, binary, until
from tests.support.postgres import POSTGRES, postgres_server
from tests.support.python_library import coordd

psycopg2 = pytest.importorskip("psycopg2")
pytestmark = pytest.mark.skipif(not POSTGRES, reason="postgresql is not installed")

BLOCKS = re.findall(r"(?ms)^```\w+\n(.*?)^```$", (TOP / "api/guide/fencing.md").read_text(encoding="utf-8"))
BOTO = ("boto3==1.35.99", "botocore==1.35.99", "jmespath==1.0.1", "python-dateutil==2.9.0.post0", "s3transfer==0.10.4",
        "six==1.17.0", "urllib3==2.2.3")
TABLES = """CREATE TABLE reports (name text, body text, fencing_token BIGINT NOT NULL DEFAULT 0);
            CREATE TABLE accounts AS SELECT 'ann' AS name, 100 AS balance"""


def printed(text: str) -> str:
    block, = (block for block in BLOCKS if text in block)
    return str(block)


def function(name: str) -> Any:
    names: dict[str, Any] = {}
    exec(printed(f"def {name}("), names)
    return names[name]


def api(node: Node, method: str, path: str, body: object = None) -> Any:
    status, _, answer = node.request(method, f"/v1/{path}", body)
    assert status < 300, answer
    return answer


def expired_token(node: Node) -> int:
    """Waits for the lock, and never renews it."""
    return int(api(node, "POST", "locks/nightly/acquire?ttl=500ms&wait=50s")["token"])


class Database(contextlib.ExitStack):
    def __init__(self, address: str) -> None:
        super().__init__()
        self.address = address

    def connect(self) -> Any:
        return self.enter_context(contextlib.closing(psycopg2.connect(self.address)))

    def run(self, statements: str) -> Any:
        """Returns the first column of the result, or else the number of changed rows."""
        with contextlib.closing(psycopg2.connect(self.address, options="-c statement_timeout=100s")) as connection:
            connection.autocommit = True
            cursor = connection.cursor()
            cursor.execute(statements)
            return [row[0] for row in cursor] if cursor.description else cursor.rowcount

    def await_session(self, condition: str) -> None:
        query = f"SELECT pid FROM pg_stat_activity WHERE datname = current_database() AND {condition}"
        until(lambda: self.run(query), condition, pause_s=0.05)

    def balance(self) -> int:
        return int(self.run("SELECT balance FROM accounts")[0])


@pytest.fixture(scope="module")
def postgres() -> Iterator[str]:
    with postgres_server() as address:
        yield address


@pytest.fixture
def db(postgres: str) -> Iterator[Database]:
    name = f"test_{uuid.uuid4().hex}"
    Database(postgres).run(f"CREATE DATABASE {name}")
    with Database(f"{postgres} dbname={name}") as database:
        database.run("".join(block for block in BLOCKS if block.startswith("CREATE")) + TABLES)
        yield database


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with Node(tmp_path / "node") as running:
        yield running


# --- PostgreSQL


def transaction(token: int) -> str:
    return printed("SELECT fence(").replace("34", str(token))


def test_a_former_holder_cannot_commit(db: Database, node: Node) -> None:
    old, new = expired_token(node), expired_token(node)
    for token in old, new, new:
        db.run(transaction(token))
    with pytest.raises(psycopg2.Error, match=f"fencing token {old} of nightly is stale"):
        db.run(transaction(old))
    assert db.run("SELECT count(*) FROM reports") == [3]


def test_a_former_holder_that_waited_for_its_successor_cannot_commit(db: Database) -> None:
    db.run(transaction(1))
    successor = db.connect()
    successor.cursor().execute("SELECT fence('nightly', 2); SET LOCAL idle_in_transaction_session_timeout = 0")
    with ThreadPoolExecutor() as pool:
        late = pool.submit(db.run, transaction(1))
        db.await_session("wait_event_type = 'Lock'")
        successor.commit()
        assert "is stale" in str(late.exception())


@pytest.mark.parametrize("last, state", [
    ("SELECT 1", "state = 'idle in transaction'"),
    ("SELECT repeat('x', 1000) FROM generate_series(1, 100000)", "wait_event = 'ClientWrite'")], ids=["idle", "reading"])
def test_a_holder_that_is_paused_inside_its_transaction_is_rolled_back(
        db: Database, node: Node, tmp_path: Path, last: str, state: str) -> None:
    gate = db.connect()  # It delays the last statement until the holder is paused.
    gate.cursor().execute("SELECT pg_advisory_lock(1)")
    gate.commit()
    statements = transaction(expired_token(node)).replace("'done'", "'late'").splitlines()
    statements.insert(-1, f"SELECT pg_advisory_lock(1); {last}")
    assert POSTGRES
    with Program(tmp_path / "psql.log", POSTGRES.with_name("psql"), "-X", "-o", os.devnull, "-v", "ON_ERROR_STOP=1", db.address,
                 *(f"--command={each}" for each in statements)) as holder:
        db.await_session("wait_event = 'advisory'")
        holder.process.send_signal(signal.SIGSTOP)
        os.waitpid(holder.process.pid, os.WUNTRACED)
        gate.close()
        db.await_session(state)
        db.run(transaction(expired_token(node)))
        holder.process.send_signal(signal.SIGCONT)
        assert holder.process.wait(120) != 0
    assert db.run("SELECT body FROM reports") == ["done"]


def test_a_row_rejects_a_former_holder(db: Database, node: Node) -> None:
    db.run("INSERT INTO reports (name) VALUES ('nightly')")
    old, new = expired_token(node), expired_token(node)
    assert [db.run(printed("UPDATE reports").replace("34", str(token))) for token in (old, new, new, old)] == [1, 1, 1, 0]


# --- files and objects


def test_readers_never_see_the_file_of_a_paused_holder(node: Node, tmp_path: Path) -> None:
    """The former holder has no wrapper, because a wrapper would usually stop the script before its late write."""
    (tmp_path / "reports").mkdir()
    (tmp_path / "publish.sh").write_text(printed("create-report"))
    (tmp_path / "coordd").symlink_to(binary())
    (tmp_path / "create-report").symlink_to("/bin/cat")
    options: dict[str, Any] = {"cwd": tmp_path, "text": True, "env": {
        "PATH": f"{tmp_path}:{os.environ['PATH']}", "COORDD_ENDPOINTS": f"http://127.0.0.1:{node.port}"}}
    paused = options | {"env": options["env"] | {"COORD_FENCING_TOKEN": str(expired_token(node))}}
    with subprocess.Popen(["sh", "publish.sh"], stdin=subprocess.PIPE, stderr=subprocess.PIPE, **paused) as old:
        subprocess.run("coordd lock nightly --ttl 10m -- sh publish.sh".split(), input="new", check=True, timeout=120, **options)
        assert "is not current" in old.communicate("late", timeout=120)[1] and old.returncode == 1
    assert sorted(file.read_text() for file in tmp_path.glob("reports/*")) == ["late", "new"]
    assert subprocess.check_output(["sh", "-c", printed("coordd get")], **options) == "new"


@pytest.fixture(scope="module")
def s3(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Any]:
    directory, (port, console) = tmp_path_factory.mktemp("minio"), free_ports(2)
    minio, url = from_conda("minio-server=2025.01.20.14.49.07") / "minio", f"http://127.0.0.1:{port}"
    with pytest.MonkeyPatch.context() as patch, Program(
            directory / "minio.log", "env", f"HOME={directory}", "MINIO_UPDATE=off", "MINIO_BROWSER=off", "MINIO_CI_CD=on", minio,
            "server", "--address", f"127.0.0.1:{port}", "--console-address", f"127.0.0.1:{console}", "data") as server:
        patch.syspath_prepend(pip.folder_with(*BOTO))
        patch.setenv("AWS_EC2_METADATA_DISABLED", "true")
        patch.setenv("no_proxy", "*")
        server.until(lambda: fetch(f"{url}/minio/health/cluster").status == 200, "MinIO is ready")
        client = importlib.import_module("boto3").client(
            "s3", "us-east-1", endpoint_url=url, aws_access_key_id="minioadmin", aws_secret_access_key="minioadmin")
        client.create_bucket(Bucket="reports")
        yield client


class PausedBeforeItsWrite:
    """An S3 client that calls a function just before its first write."""

    def __init__(self, s3: Any, meanwhile: Callable[[], object]) -> None:
        self.s3, self.get_object, self.exceptions, self.pending = s3, s3.get_object, s3.exceptions, [meanwhile]

    def put_object(self, **arguments: object) -> Any:
        if self.pending:
            self.pending.pop()()
        return self.s3.put_object(**arguments)


@pytest.mark.parametrize("before", [None, "old"], ids=["new object", "existing object"])
def test_an_object_rejects_a_holder_that_was_paused_before_its_write(s3: Any, node: Node, before: str | None) -> None:
    put, key, old, new = function("put_fenced"), str(before), expired_token(node), expired_token(node)
    if before:
        put(s3, "reports", key, old, before)
    with pytest.raises(RuntimeError, match="stale"):
        put(PausedBeforeItsWrite(s3, lambda: put(s3, "reports", key, new)), "reports", key, old, "late")
    assert put(s3, "reports", key, new) == before
    put(s3, "reports", key, new, "new")
    assert json.load(s3.get_object(Bucket="reports", Key=key)["Body"]) == {"token": new, "data": "new"}


def test_a_new_holder_reads_the_last_write_that_an_object_accepted(s3: Any) -> None:
    put = function("put_fenced")
    put(s3, "reports", "race", 1, "first")
    assert put(PausedBeforeItsWrite(s3, lambda: put(s3, "reports", "race", 1, "last")), "reports", "race", 2) == "last"


def test_a_token_in_the_metadata_does_not_stop_a_former_holder(s3: Any) -> None:
    place = {"Bucket": "reports", "Key": "metadata"}
    tag = s3.put_object(**place, Body="old", Metadata={"token": "1"})["ETag"]
    s3.put_object(**place, Body="old", Metadata={"token": "2"}, IfMatch=tag)
    s3.put_object(**place, Body="late", Metadata={"token": "1"}, IfMatch=tag)
    assert s3.get_object(**place)["Body"].read() == b"late"


# --- tasks


def claim(node: Node, ttl: str = "10m") -> Any:
    return api(node, "POST", f"queues/payments/claim?ttl={ttl}&wait=50s")["tasks"][0]


def payment() -> dict[str, object]:
    return {"id": str(uuid.uuid4()), "account": "ann", "amount": 30}


def test_a_worker_that_crashes_after_its_commit_pays_once(db: Database, node: Node) -> None:
    api(node, "PUT", "queues/payments?backoff=100ms")
    api(node, "POST", "queues/payments/tasks", {"payload": payment()})
    for ttl in "1s", "10m":
        function("pay")(db.connect(), claim(node, ttl)["payload"])
    assert db.balance() == 70
    function("pay")(db.connect(), payment())
    assert db.balance() == 40


def test_a_worker_that_is_paused_before_its_commit_pays_once(db: Database, tmp_path: Path) -> None:
    gate, payload = db.connect(), payment()
    gate.cursor().execute("LOCK accounts")
    program = f"import psycopg2\n{printed('def pay(')}pay(psycopg2.connect({db.address!r}), {payload})"
    with Program(tmp_path / "worker.log", sys.executable, "-c", program) as worker:
        db.await_session("wait_event_type = 'Lock'")
        worker.process.send_signal(signal.SIGSTOP)
        os.waitpid(worker.process.pid, os.WUNTRACED)
        gate.rollback()
        retry = db.connect()
        retry.cursor().execute("SET statement_timeout = '100s'")
        retry.commit()
        function("pay")(retry, payload)
        worker.process.send_signal(signal.SIGCONT)
        assert worker.process.wait(120) != 0
    assert db.balance() == 70


class Crashing:
    """A client whose relay loses its database connection just before or just after it enqueues."""

    def __init__(self, client: Any, connection: Any, after: bool, key_expires: bool) -> None:
        self.client, self.connection, self.after, self.key_expires = client, connection, after, key_expires

    def enqueue(self, queue: str, payload: object, idempotency_key: str) -> None:
        if self.after:
            self.client.enqueue(queue, payload, idempotency_key=None if self.key_expires else idempotency_key)
        self.connection.close()


@pytest.mark.parametrize("after, key_expires, tasks", [(False, False, 2), (True, False, 2), (True, True, 3)])
def test_the_outbox_has_one_effect_for_each_commit(db: Database, node: Node, after: bool, key_expires: bool, tasks: int) -> None:
    for commits in True, False, True:
        producer = db.connect()
        producer.cursor().execute(printed("INSERT INTO outbox"))
        if commits:
            producer.commit()
        producer.close()
    relay, connection = function("relay"), db.connect()
    with coordd.Client([f"http://127.0.0.1:{node.port}"]) as client:
        with pytest.raises(psycopg2.InterfaceError):
            relay(connection, Crashing(client, connection, after, key_expires))
        db.run("UPDATE outbox SET due = due - interval '10s'")  # This saves waiting for the retry.
        connection = db.connect()
        until(lambda: not relay(connection, client) and not db.run("SELECT id FROM outbox"), "the outbox is empty")
    claimed = api(node, "POST", "queues/payments/claim?max=10&ttl=10m")["tasks"]
    for task in claimed:
        function("pay")(connection, task["payload"])
    assert (len(claimed), db.balance()) == (tasks, 40)


def test_a_rejected_task_does_not_block_the_outbox(db: Database, node: Node) -> None:
    api(node, "PUT", "queues/full?max_len=1")
    api(node, "POST", "queues/full/tasks", {})
    db.run(printed("INSERT INTO outbox").replace("payments", "full"))
    db.run(printed("INSERT INTO outbox"))
    relay = function("relay")
    with coordd.Client([f"http://127.0.0.1:{node.port}"]) as client:
        for _ in range(2):
            with contextlib.suppress(coordd.Error):
                relay(db.connect(), client)
    assert db.run("SELECT queue FROM outbox") == ["full"]
    assert claim(node)["payload"]["amount"] == 30


@pytest.mark.parametrize("payload", ['{"id": 7}', "[1]"])
def test_the_outbox_rejects_a_payload_that_cannot_take_its_id(db: Database, payload: str) -> None:
    with pytest.raises(psycopg2.IntegrityError):
        db.run(re.sub("{.*}", payload, printed("INSERT INTO outbox")))


# --- a recreated cluster


def numbers(node: Node) -> dict[str, int]:
    """Returns one new number of each kind that another system can remember."""
    key = api(node, "PUT", "kv/a", "value")
    lock = api(node, "POST", "locks/nightly/acquire?ttl=500ms&wait=50s")
    client = pytest.importorskip("kazoo.client").KazooClient(node.flags[node.flags.index("--zookeeper-listen") + 1], 40)
    client.start(timeout=120)
    try:
        path = client.create("/lock-", sequence=True)
        zxid = client.exists(path).czxid
    finally:
        client.stop()
    return {"token": lock["token"], "revision": key["revision"], "lease": int(lock["lease"][1:], 16),
            "task": int(api(node, "POST", "queues/payments/tasks", {})["id"]), "zxid": zxid, "sequence": int(path[-10:]),
            "counter": api(node, "POST", "counters/invoices/add")["value"], "version": key["version"]}


@pytest.mark.parametrize("count", [1, 3])
def test_a_recreated_cluster_continues_above_the_old_numbers(db: Database, tmp_path: Path, count: int) -> None:
    def create(name: str) -> Cluster:
        (tmp_path / name).mkdir()
        cluster = Cluster(tmp_path / name, count, *STEADY)
        cluster["n1"].flags += ["--zookeeper-listen", f"127.0.0.1:{free_ports(1)[0]}"]
        return cluster

    with create("first") as cluster:
        for _ in range(20):
            api(cluster["n1"], "PUT", "kv/a", "value")
        numbers(cluster["n1"])
        old = numbers(cluster["n1"])
        db.run(transaction(old["token"]))
    for name in "second", "third":
        with create(name) as cluster:
            new = numbers(cluster["n1"])
            assert {kind for kind in old if new[kind] <= old[kind]} == {"counter", "version", "sequence"}, (old, new)
            db.run(transaction(new["token"]))
            with pytest.raises(psycopg2.Error, match="stale"):
                db.run(transaction(old["token"]))
            status, _, problem = cluster["n1"].request("GET", f"/v1/watch?path=/kv/a&since={old['revision']}")
            assert (status, problem["code"]) == (410, "revision_gone")
            old = new
