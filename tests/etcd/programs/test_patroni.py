"""Patroni keeps one primary among two PostgreSQL servers. It uses the JSON gateway."""

import json
import os
import shutil
import signal
import tempfile
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import pytest

from tests.etcd.programs.program import Program, fetch, run
from tests.etcd.programs.stores import Coordd, Etcd, move, move_back
from tests.support.cluster import free_ports
from tests.support.postgres import OWNER, POSTGRES

psycopg2 = pytest.importorskip("psycopg2", reason="patroni is not installed")
pytestmark = pytest.mark.skipif(not (shutil.which("patroni") and POSTGRES), reason="patroni or postgresql is not installed")


class Patroni(Program):
    def __init__(self, directory, name, etcd3):
        self.name, self.data, self.config = name, directory / name, directory / f"{name}.yaml"
        self.port, self.api_port = free_ports(2)
        address, api_address = f"127.0.0.1:{self.port}", f"127.0.0.1:{self.api_port}"
        self.config.write_text(json.dumps({
            "scope": "db", "name": name, "etcd3": etcd3, "watchdog": {"mode": "off"},
            "restapi": {"listen": api_address, "connect_address": api_address},
            "bootstrap": {"dcs": {"ttl": 20, "loop_wait": 2, "retry_timeout": 8}, "initdb": ["no-sync", {"auth": "trust"}]},
            "postgresql": {
                "listen": address, "connect_address": address, "data_dir": str(self.data), "bin_dir": str(POSTGRES.parent),
                "pgpass": str(directory / f"{name}.pgpass"), "basebackup": ["no-sync", {"checkpoint": "fast"}],
                "parameters": {"unix_socket_directories": "", "fsync": "off", "shared_buffers": "16MB"},
                "authentication": {"superuser": {"username": "postgres"}, "replication": {"username": "replicator"}}}}))
        super().__init__(directory / f"{name}.log", "patroni", self.config, **OWNER)

    def is_a(self, role):
        with fetch(f"http://127.0.0.1:{self.api_port}/{role}") as response:
            return response.status == 200

    def sql(self, statement):
        """Returns the first column of the result, or None if the statement fails."""
        with suppress(psycopg2.Error):
            with closing(psycopg2.connect(host="127.0.0.1", port=self.port, user="postgres")) as connection:
                connection.autocommit = True
                cursor = connection.cursor()
                cursor.execute(statement)
                return [row[0] for row in cursor]

    def close(self):
        """Crashes Patroni and then PostgreSQL."""
        if self.process.stdin.closed:
            return  # The process ID in the file may have been reused.
        super().close()
        with suppress(FileNotFoundError, ProcessLookupError):
            os.kill(int((self.data / "postmaster.pid").read_text().split()[0]), signal.SIGQUIT)


@pytest.fixture
def start_patroni():
    """The directory is in /tmp, because the user `nobody` cannot enter pytest's directories."""
    with tempfile.TemporaryDirectory(dir="/tmp", ignore_cleanup_errors=True) as directory, ExitStack() as stack:
        if OWNER:
            os.chown(directory, OWNER["user"], OWNER["group"])
        yield lambda name, etcd3: stack.enter_context(Patroni(Path(directory), name, etcd3))


def start_pair(start_patroni, etcd3):
    primary = start_patroni("ann", etcd3)
    primary.until(lambda: primary.is_a("primary"), "the first member is the primary")
    assert primary.sql("create table notes (note text); select 1")
    replica = start_patroni("bob", etcd3)
    replica.until(lambda: replica.is_a("replica"), "the second member is a replica")
    return primary, replica


def check_replication(primary, replica, note):
    assert primary.sql(f"insert into notes values ('{note}') returning note") == [note]
    replica.until(lambda: note in (replica.sql("select note from notes") or []), "the replica has the row")


def check_configuration_change(members, value):
    """patronictl writes the setting to the store, and each member receives it through its watch."""
    run("patronictl", "-c", members[0].config, "edit-config", "--force", "--pg", f"work_mem={value}")
    for member in members:
        member.until(lambda: member.sql("show work_mem") == [value], f"{member.name} applies the setting")


def test_the_primary_outlives_the_stores_leaders_and_its_replica_replaces_it(store, start_patroni):
    ann, bob = start_pair(start_patroni, {"hosts": store.hosts})
    leader_key = store.call("Range", key=b"/service/db/leader").kvs[0]
    for number, name in enumerate(store.failovers(), 5):
        check_configuration_change([ann, bob], f"{number}MB")
        check_replication(ann, bob, f"{name} is down")
    assert store.call("Range", key=b"/service/db/leader").kvs[0].create_revision == leader_key.create_revision
    assert "demot" not in ann.output().lower() and not bob.is_a("primary")

    ann.close()
    store.kill_leader("n1")
    bob.until(lambda: bob.is_a("primary") and bob.sql("insert into notes values ('promoted') returning note"),
              "the replica is promoted when the primary's lease expires")
    assert len(bob.sql("select note from notes")) == 4
    assert store.call("Range", key=b"/service/db/leader").kvs[0].value == b"bob"


@pytest.mark.parametrize("use_proxies", [False, True])
def test_a_switchover_with_access_control(guarded_store, start_patroni, use_proxies):
    """Patroni lists the store's members before it authenticates, unless `use_proxies` is set."""
    store = guarded_store
    password = store.add_user("patroni", "/service/", other_rules={"/cluster": ["read"]})
    etcd3 = {"hosts": store.hosts, "use_proxies": use_proxies, "username": "patroni", "password": password}
    if not use_proxies and isinstance(store, Coordd):
        with start_patroni("early", etcd3) as early:
            early.until(lambda: "Failed to get list of machines" in early.output(), "Patroni may not list the members")
        store.set_policy("anonymous", {"/cluster": ["read"]})
    ann, bob = start_pair(start_patroni, etcd3)
    store.kill_leader("n1")
    store.recover()  # With use_proxies, patronictl fails if the first host that it tries is down.
    check_configuration_change([ann, bob], "5MB")
    check_replication(ann, bob, "before")
    run("patronictl", "-c", ann.config, "switchover", "--force", "--leader", "ann", "--candidate", "bob")
    bob.until(lambda: bob.is_a("primary") and ann.is_a("replica") and bob.sql("select pg_is_in_recovery()") == [False],
              "the members have swapped their roles")
    check_replication(bob, ann, "after")


def test_a_move_from_etcd_and_back_keeps_the_password_and_the_leader_key(tmp_path, start_patroni):
    with Etcd(tmp_path, access_control=True) as etcd:
        password = etcd.add_user("patroni", "/service/")
        ann, bob = start_pair(start_patroni, {"hosts": etcd.hosts, "username": "patroni", "password": password})
        leader_key = etcd.call("Range", key=b"/service/db/leader").kvs[0]

        def check(value):
            ann.until(lambda: ann.is_a("primary") and ann.sql("select pg_is_in_recovery()") == [False], "ann is the primary")
            check_configuration_change([ann, bob], value)
            check_replication(ann, bob, value)

        with move(etcd) as store:
            check("5MB")
            move_back(store, etcd)
        assert b"5MB" in etcd.call("Range", key=b"/service/db/config").kvs[0].value
        check("6MB")
        assert etcd.call("Range", key=b"/service/db/leader").kvs[0] == leader_key
