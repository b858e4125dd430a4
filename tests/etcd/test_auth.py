"""Authenticate, and access control for the Lease, Cluster and Maintenance services."""

import pytest

from tests.etcd.http2 import Connection
from tests.etcd.servers import EtcdNode
from tests.support.admin import admin_token_flags
from tests.support.etcd_access import ADMIN, DENIED, INVALID_TOKEN, as_admin, create_token
from tests.support.node import until

AUTH_FAILED = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")
NO_TOKEN = ("INVALID_ARGUMENT", "etcdserver: user name is empty")


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """A node with access control."""
    directory = tmp_path_factory.mktemp("guarded")
    with EtcdNode(directory, *admin_token_flags(directory, ADMIN)) as node:
        yield node


@pytest.fixture(params=["grpc", "gateway"])
def connect(request, guarded):
    """Returns a function that opens a client with a token. The test runs once for each transport."""
    clients = []

    def open_client(token=None):
        clients.append(getattr(guarded, request.param)(token=token))
        return clients[-1]

    yield open_client
    for client in clients:
        client.close()


def denied(reason):
    return DENIED[0], f"{DENIED[1]}: {reason}"


def test_without_access_control_clients_learn_that_they_need_no_token(any_client):
    for password in ("", "anything"):
        error = any_client.error("Authenticate", name="root", password=password)
        assert error.args == ("FAILED_PRECONDITION", "etcdserver: authentication is not enabled")


def test_a_token_is_the_password_and_its_policy_applies(guarded, connect):
    password = create_token(guarded, "app", {"/kv/app/*": ["read", "use"]})
    client = connect(connect().call("Authenticate", name="any name", password=password).token)
    client.put(b"app/a", b"1")
    assert client.get(b"app/a").value == b"1"
    assert client.error("Put", key=b"other").args == denied("app may not use /kv/other")
    assert client.error("Range", key=b"other").args == denied("app may not read /kv/other")
    assert connect().error("Range", key=b"app/a").args == NO_TOKEN

    as_admin(guarded, "DELETE", "/v1/auth/tokens/app")
    assert client.error("Range", key=b"app/a").args == INVALID_TOKEN
    assert client.error("Status").args == INVALID_TOKEN
    assert client.error("Authenticate", name="app", password=password).args == AUTH_FAILED
    assert client.call("Authenticate", name="root", password=ADMIN).token  # The revoked token in the header is ignored.


@pytest.mark.parametrize("password", ["", " ", "wrong", "a.b.c", ADMIN + "\n", "x" * 100000], ids=range(6))
def test_a_wrong_password_fails_even_with_a_valid_token_in_the_header(connect, password):
    assert connect(ADMIN).error("Authenticate", name="root", password=password).args == AUTH_FAILED


def test_only_its_owner_uses_a_lease(guarded, connect):
    owner, other = (connect(create_token(guarded, name, {"/kv/*": ["read", "use"]})) for name in ("owner", "other"))
    lease = owner.grant(600)
    foreign = denied("the object belongs to another identity; use the credential that created it")
    owner.put(b"leased", lease=lease)
    assert connect().error("LeaseGrant", TTL=600).args == NO_TOKEN
    assert other.error("LeaseRevoke", ID=lease).args == foreign
    assert other.error("LeaseTimeToLive", ID=lease, keys=True).args == denied(f"other may not read /leases/L{lease:x}")
    assert other.error("LeaseLeases").args == denied("other may not read /leases/*")
    for client, expected in ((other, foreign), (connect("wrong"), INVALID_TOKEN)):
        with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
            assert stream.error().args == expected
    with owner.stream("LeaseKeepAlive", {"ID": lease}) as stream:
        assert stream.receive().TTL == 600
    assert owner.call("LeaseTimeToLive", ID=lease, keys=True).keys == [b"leased"]
    owner.call("LeaseRevoke", ID=lease)
    assert owner.call("LeaseTimeToLive", ID=lease).TTL == -1


def test_a_rule_names_a_lease_by_its_native_id(guarded, connect):
    owner = connect(create_token(guarded, "owner", {"/kv/*": ["use"]}))
    owner.put(b"chosen", lease=owner.call("LeaseGrant", ID=0x77, TTL=600).ID)
    path = "/leases/" + as_admin(guarded, "GET", "/v1/kv?prefix=chosen")["keys"][0]["lease"]
    by_alias = connect(create_token(guarded, "alias", {"/leases/L77": ["read", "manage"]}))
    assert by_alias.error("LeaseTimeToLive", ID=0x77).args == denied(f"alias may not read {path}")
    assert by_alias.error("LeaseRevoke", ID=0x77).code == DENIED[0]
    by_id = connect(create_token(guarded, "native", {path: ["read", "manage"]}))
    assert by_id.call("LeaseTimeToLive", ID=0x77).grantedTTL == 600
    by_id.call("LeaseRevoke", ID=0x77)


def test_every_user_may_list_the_members(guarded, connect):
    assert connect().error("MemberList").args == NO_TOKEN
    assert connect("wrong").error("MemberList").args == INVALID_TOKEN
    assert connect(create_token(guarded, "idle", {})).error("MemberList").args == denied("idle may not read /cluster")
    user = connect(create_token(guarded, "vault", {"/kv//vault/*": ["read", "use"]}))
    assert [len(user.call("MemberList", linearizable=each).members) for each in (False, True)] == [1, 1]


def test_a_go_client_gets_the_exact_denial_and_the_log_names_the_rule(guarded):
    """clientv3 maps only that text to rpctypes.ErrPermissionDenied, which `etcdctl endpoint health` also expects."""
    token = create_token(guarded, "go", {"/kv/app/*": ["read", "use"]})
    with guarded.grpc(token=token, options=[("grpc.primary_user_agent", "app/1.0 grpc-go/1.59.0")]) as client:
        assert client.error("Range", key=b"health").args == client.error("Put", key=b"put").args == DENIED
        assert client.error("Txn", success=[{"request_put": {"key": b"txn"}}]).args == DENIED
        with client.stream("Watch", {"create_request": {"key": b"watch"}}) as stream:
            assert stream.receive().cancel_reason == f"rpc error: code = PermissionDenied desc = {DENIED[1]}"
    rules = "read /kv/health", "use /kv/put", "use /kv/txn", "read /kv/watch"
    until(lambda: all(f"go may not {rule}" in guarded.log_text() for rule in rules), "the log names the rules")


def test_the_requests_of_operators_need_their_rules(guarded, connect):
    user = connect(create_token(guarded, "user", {"/kv/app/*": ["read", "use"]}))
    member, lacks_operate = user.call("MemberList").members[0].ID, denied("user may not operate /cluster")
    assert user.error("MemberRemove", ID=member).args == user.error("MoveLeader", targetID=member).args == lacks_operate
    with user.stream("Snapshot", {}) as stream:
        assert stream.error().args == lacks_operate
    for method, path in ("HashKV", "/kv/*"), ("UserList", "/auth/tokens/*"), ("RoleList", "/auth/policies/*"):
        assert user.error(method).args == denied(f"user may not read {path}")


def test_users_are_tokens_and_roles_are_policies(guarded, connect, client):
    assert not client.call("AuthStatus").enabled and not client.call("UserList").users and not client.call("RoleList").roles
    create_token(guarded, "listed", {})
    policies = {f"policy-{number}" for number in range(120)}
    for name in policies:
        as_admin(guarded, "PUT", f"/v1/auth/policies/{name}", {"rules": []})
    admin = connect(ADMIN)
    assert admin.call("AuthStatus").enabled
    assert set(admin.call("UserList").users) & {"listed",
                                                *policies} == {"listed"} and policies < set(admin.call("RoleList").roles)


def test_status_needs_no_token_but_hides_the_metrics(guarded, connect):
    monitoring = create_token(guarded, "monitoring", {"/metrics": ["read"]})
    assert [connect(token).call("Status").dbSize > 0 for token in (None, monitoring, ADMIN)] == [False, True, True]
    with Connection(guarded.etcd_port) as raw:
        for token, status in (None, 401), ("Bearer " + create_token(guarded, "idle", {}), 403), ("Bearer " + monitoring, 200):
            for response in guarded.gateway(token=token).request("GET", "/metrics"), raw.http("GET", "/metrics",
                                                                                              headers={"authorization": token}):
                assert response[0] == status and (b"etcd_server_has_leader" in response[-1]) == (status == 200)
