"""A client that loses access while it waits in Lock or Campaign does not win, and deletes its key unless it may be shared."""

import contextlib
import itertools
import re
import time

import pytest

from tests.etcd.servers import EtcdCluster, EtcdNode, metric
from tests.support.admin import admin_token_flags
from tests.support.cluster import STEADY
from tests.support.etcd_access import ADMIN, DENIED, INVALID_TOKEN, as_admin, create_token
from tests.support.etcd_locks import contenders, key_of, start
from tests.support.issuer import Issuer
from tests.support.node import until

FULL = {"/kv/jobs/": ["read", "use"]}
numbers = itertools.count(1)


def without_rule(error):
    return error.code, re.sub(r": (\S+ may not (read|use) /kv/jobs/|the object belongs to another).*", "", error.message)


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    directory = tmp_path_factory.mktemp("guarded")
    with EtcdNode(directory, *admin_token_flags(directory, ADMIN)) as node:
        yield node


@pytest.fixture
def admin(guarded):
    with guarded.grpc(token=ADMIN) as client:
        yield client


@pytest.fixture
def name():
    return b"jobs/%d" % next(numbers)


def hold(client, name):
    return client.call("Lock", name=name, lease=client.grant()).key


def start_waiting(node, client, method, name, lease):
    """Returns when the request watches its own key and the one before it."""
    before = watch_count(node)
    stream = start(client, method, name=name, lease=lease)
    until(lambda: watch_count(node) == before + 2, "the request waits")
    return stream


def wait_for_cleanups(admin, name):
    other = name + b"-other"
    hold(admin, other)
    start(admin, "Lock", name=other, lease=admin.grant()).close()
    until(lambda: len(contenders(admin, other)) == 1, "a later cleanup has run")


def watch_count(node):
    return metric(node, "watches")


@pytest.fixture(autouse=True)
def no_earlier_waiters(guarded):
    until(lambda: watch_count(guarded) == 0, "the requests of earlier tests have ended")


def policy_with(*may):
    return {"op": "policy.put", "name": "waiter", "rules": [{"path": "/kv/jobs/", "may": may}]}


LOSSES = {"token": ({"op": "token.delete", "name": "waiter"}, INVALID_TOKEN),
          "read": (policy_with("use"), DENIED), "use": (policy_with("read"), DENIED)}


@pytest.mark.parametrize("transport", ["grpc", "gateway"])
@pytest.mark.parametrize("method", ["Lock", "Campaign"])
@pytest.mark.parametrize("lost", LOSSES)
def test_the_next_client_gets_the_lock(guarded, admin, name, transport, method, lost):
    change, error = LOSSES[lost]
    held, last = hold(admin, name), admin.grant()
    with (getattr(guarded, transport)(token=create_token(guarded, "waiter", FULL)) as client,
          start_waiting(guarded, client, method, name, client.grant()) as waiter,
          start(admin, "Lock", name=name, lease=last) as successor):
        as_admin(guarded, "POST", "/v1/txn", {"then": [change]})
        admin.call("Unlock", key=held)
        assert without_rule(waiter.error()) == error
        assert successor.receive().key == key_of(name, last)


@pytest.mark.parametrize("lost", LOSSES)
def test_a_denied_request_leaves_the_key_of_a_winner_that_writes_nothing(guarded, admin, name, lost):
    """clientv3's mutex and the nodes of earlier releases win by reading alone."""
    change, error = LOSSES[lost]
    held, last = hold(admin, name), admin.grant()
    with guarded.grpc(token=create_token(guarded, "waiter", FULL)) as client:
        lease = client.grant()
        admin.put(key_of(name, lease), lease=lease)
        with (start_waiting(guarded, client, "Lock", name, lease) as waiter,
              start_waiting(guarded, admin, "Lock", name, last) as successor):
            as_admin(guarded, "POST", "/v1/txn", {"then": [change, {"op": "kv.delete", "key": held.decode()}]})
            assert without_rule(waiter.error()) == error
            wait_for_cleanups(admin, name)
            assert contenders(admin, name) == [key_of(name, lease), key_of(name, last)]
            as_admin(guarded, "POST", "/v1/txn", {"then": [{"op": "kv.delete", "key": key_of(name, lease).decode()}]})
            assert successor.receive().key == key_of(name, last)


@pytest.mark.parametrize("method", ["Lock", "Campaign"])
@pytest.mark.parametrize("order", [("denied", "allowed"), ("allowed", "denied")], ids="_".join)
def test_a_denied_request_does_not_end_another_wait_with_the_same_lease(guarded, admin, name, method, order):
    held, last = hold(admin, name), admin.grant()
    with guarded.grpc(token=create_token(guarded, "waiter", FULL)) as client, contextlib.ExitStack() as stack:
        lease, clients = client.grant(), {"denied": client, "allowed": admin}
        waits = {each: stack.enter_context(start_waiting(guarded, clients[each], method, name, lease)) for each in order}
        stack.enter_context(start_waiting(guarded, admin, method, name, last))
        as_admin(guarded, "DELETE", "/v1/auth/tokens/waiter")
        assert waits["denied"].error().args == INVALID_TOKEN
        wait_for_cleanups(admin, name)
        admin.call("Unlock", key=held)
        won = waits["allowed"].receive()
        assert (won.key if method == "Lock" else won.leader.key) == key_of(name, lease)
        assert contenders(admin, name) == [key_of(name, lease), key_of(name, last)]


def join_like_clientv3(key, lease):
    return {"compare": [{"key": key, "target": "CREATE", "create_revision": 0}],
            "success": [{"request_put": {"key": key, "lease": lease}}], "failure": [{"request_range": {"key": key}}]}


@pytest.mark.parametrize("method", ["Lock", "Campaign"])
@pytest.mark.parametrize("mutex_first", [False, True])
@pytest.mark.parametrize("chosen", [False, True])
def test_a_cancelled_request_leaves_the_key_of_a_client_side_mutex(guarded, admin, name, method, mutex_first, chosen):
    held, lease = hold(admin, name), admin.call("LeaseGrant", TTL=3600, ID=next(numbers) if chosen else 0).ID
    key = key_of(name, lease)
    if mutex_first:
        assert admin.call("Txn", **join_like_clientv3(key, lease)).succeeded
    with start_waiting(guarded, admin, method, name, lease):
        before = admin.get(key)
        if not mutex_first:
            assert not admin.call("Txn", **join_like_clientv3(key, lease)).succeeded
    wait_for_cleanups(admin, name)
    assert admin.get(key) == before
    admin.call("DeleteRange", key=key)
    start(admin, method, name=name, lease=lease).close()
    until(lambda: contenders(admin, name) == [held], "the next key with that name is cleaned up")


def test_a_mutex_does_not_adopt_the_key_of_a_team_that_chose_the_same_lease_id(guarded, name):
    lease = next(numbers)
    key = key_of(name, lease)
    with (guarded.grpc(token=create_token(guarded, "waiter", FULL)) as first,
          guarded.grpc(token=create_token(guarded, "holder", FULL)) as second):
        first.call("LeaseGrant", TTL=3600, ID=lease)
        first.call("LeaseRevoke", ID=lease)
        second.call("LeaseGrant", TTL=3600, ID=lease)
        assert second.call("Txn", **join_like_clientv3(key, lease)).succeeded
        assert without_rule(first.error("Txn", **join_like_clientv3(key, lease))) == DENIED
        assert not second.call("Txn", **join_like_clientv3(key, lease)).succeeded
        assert not first.call("Txn", **join_like_clientv3(key, first.grant())).succeeded


def test_a_client_that_may_not_read_leaves_no_key(guarded, admin, name):
    with guarded.grpc(token=create_token(guarded, "waiter", {"/kv/jobs/": ["use"]})) as client:
        assert without_rule(client.error("Lock", name=name, lease=client.grant())) == DENIED
    until(lambda: not contenders(admin, name), "the key is deleted")


def test_a_client_that_may_not_write_deletes_no_key(guarded, admin, name):
    lease = admin.grant()
    held = admin.call("Lock", name=name, lease=lease).key
    for rules in ({"/kv/jobs/": ["read"]}, FULL):  # With FULL, the lease is still not the client's own.
        with guarded.grpc(token=create_token(guarded, "waiter", rules)) as client:
            assert without_rule(client.error("Lock", name=name, lease=lease)) == DENIED
    wait_for_cleanups(admin, name)
    assert contenders(admin, name) == [held]


@pytest.mark.timing
def test_a_waiter_whose_jwt_expires_loses_its_key(guarded, admin, name, tmp_path):
    create_token(guarded, "waiter", FULL)
    issuer, held = Issuer(tmp_path), hold(admin, name)
    as_admin(guarded, "PUT", "/v1/auth/issuers/ci", issuer.settings("waiter"))
    with (guarded.grpc(token=issuer.sign(exp=time.time() + 4)) as client,
          start(client, "Lock", name=name, lease=client.grant()) as waiter):
        assert waiter.error().args == INVALID_TOKEN
    until(lambda: contenders(admin, name) == [held], "the waiter's key is deleted")


def test_a_follower_checks_its_waiters_and_cleans_up(tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    with EtcdCluster(tmp_path, 3, *STEADY, "--admin-token-file", str(tmp_path / "admin")) as cluster:
        follower, name = cluster[cluster.roles()[1]], b"jobs/nightly"
        with follower.grpc(token=ADMIN) as admin, follower.grpc(token=create_token(follower, "waiter", FULL)) as client:
            held, last = hold(admin, name), admin.grant()
            with (start_waiting(follower, client, "Lock", name, client.grant()) as waiter,
                  start_waiting(follower, admin, "Lock", name, last) as successor):
                as_admin(follower, "POST", "/v1/txn", {"then": [policy_with("read")]})
                admin.call("Unlock", key=held)
                assert without_rule(waiter.error()) == DENIED
                assert successor.receive().key == key_of(name, last)
