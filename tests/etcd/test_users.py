"""Users and roles: that they behave as in etcd, and that they never reach what an operator has configured."""

import base64
import random
from contextlib import closing

import pytest

from tests.etcd.client import EtcdError, prefix_range
from tests.etcd.conftest import start_real_etcd
from tests.etcd.http2 import Connection, message
from tests.etcd.servers import EtcdNode
from tests.etcd.users import PASSWORD, add_root, add_user, login
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.etcd_access import ADMIN, DENIED, INVALID_TOKEN, as_admin, create_token
from tests.support.etcd_watches import create, events, watch
from tests.support.node import until

NO_TOKEN = ("INVALID_ARGUMENT", "etcdserver: user name is empty")
AUTH_FAILED = ("INVALID_ARGUMENT", "etcdserver: authentication failed, invalid user ID or password")


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    """A node with the operator's access control, and with the user root."""
    directory = tmp_path_factory.mktemp("guarded")
    with EtcdNode(directory, *admin_token_flags(directory, ADMIN)) as node:
        add_root(node.gateway(token=ADMIN))
        yield node


@pytest.fixture
def root(guarded):
    return login(guarded, "root")


def outcome(client, method, **fields):
    try:
        response = client.call(method, **fields)
    except EtcdError as error:
        return DENIED if error.code == DENIED[0] else error.args
    response.ClearField("header")
    return str(response) if method.startswith(("User", "Role")) else "ok"


def native(node, token, method, path, body=None):
    return node.request(method, path, body, {"Authorization": f"Bearer {token}"} if token else {})[::2]


def random_request(generator):
    """Returns the user, the method and the fields."""
    user, role = generator.choice(["ann", "ann", "bob", "nobody"]), generator.choice(["r1", "r2", "r3"])
    bounds = [b"a", b"a/", b"a/b", b"a0", b"b", b"b*", b"c\xff", b"d"]
    key, end = sorted(generator.sample(bounds, 2))
    keys = {"key": key, "range_end": generator.choice([b"", end, end, b"\0"])}
    # etcd 3.4 can store two permissions for one range if another has the same first key.
    permitted = {"key": key, "range_end": dict(zip(bounds, [b"", b"a0", b"b", b"b*", b"", b"d", b"\0"]))[key]}
    if generator.random() < 0.35:
        return "root", *generator.choice([
            *[("RoleAdd", {"name": role}), ("UserGrantRole", {"user": user, "role": role})] * 3,
            *[("RoleGrantPermission", {"name": role, "perm": {"permType": generator.randrange(3), **permitted}})] * 7,
            ("RoleRevokePermission", {"role": role, **permitted}), ("UserRevokeRole", {"name": user, "role": role}),
            ("RoleDelete", {"role": "r1"}), ("RoleGet", {"role": role}), ("UserGet", {"name": user}), ("RoleList", {}),
            ("UserAdd", {"name": "bob", "options": {"no_password": True}}), ("UserDelete", {"name": "bob"}), ("UserList", {}),
            ("UserDelete", {"name": "root"}), ("UserRevokeRole", {"name": "root", "role": "root"})])
    previous = {"prev_kv": generator.random() < 0.3}
    return "ann", *generator.choice([
        *[("Range", keys), ("DeleteRange", keys | previous), ("Put", {"key": key, **previous}),
          ("Txn", {"compare": [keys]}), ("Txn", {"failure": [{"request_delete_range": keys}]})] * 3,
        ("UserGet", {"name": user}), ("RoleGet", {"role": role}), ("RoleAdd", {"name": role}), ("UserList", {}),
        ("UserGrantRole", {"user": "ann", "role": "root"}), ("AuthDisable", {})])


def test_random_requests_get_the_responses_of_etcd(own_node, tmp_path):
    with closing(start_real_etcd(tmp_path)) as etcd:
        sides = []
        for server in etcd, own_node():
            with server.grpc() as client:
                assert "root user does not exist" in client.error("AuthEnable").message
                client.call("UserAdd", name="ann", password=PASSWORD)
                add_root(client)
            sides.append({name: login(server, name, transport="grpc") for name in ("root", "ann")})
        generator, allowed = random.Random(1), []
        for step in range(1200):
            user, method, fields = random_request(generator)
            expected, actual = (outcome(side[user], method, **fields) for side in sides)
            assert actual == expected, (step, user, method, fields)
            allowed += [actual == "ok"] if user == "ann" else []
        assert 100 < sum(allowed) < len(allowed) - 100


def test_auth_enable_protects_the_etcd_port_of_every_node_and_no_native_lock(cluster):
    first = cluster["n1"].gateway()
    lease = first.grant()
    with watch(first, key=b"app/a") as stream:
        add_user(first, "app", prefix_range(b"app/"))
        assert "not enabled" in first.error("Authenticate", name="app", password=PASSWORD).message
        add_root(first)
        assert stream.error().code == "UNAVAILABLE"
    token = login(cluster["n2"], "app").headers["Authorization"]
    for name, node in cluster.nodes.items():
        anonymous, app = node.gateway(), node.gateway(token=token)
        assert anonymous.error("Range", key=b"app/a").args == anonymous.error("Put", key=b"app/a").args == NO_TOKEN
        assert anonymous.error("AuthDisable").args == anonymous.error("UserAdd", name="eve").args == NO_TOKEN
        for method, request in ("LeaseKeepAlive", {"ID": lease}), ("Snapshot", {}):
            with anonymous.stream(method, request) as stream:
                assert stream.error().args == NO_TOKEN
        with anonymous.stream("Watch", create(key=b"app/a")) as stream:
            assert NO_TOKEN[1] in stream.receive().cancel_reason
        member = anonymous.call("MemberList").members[0].ID
        outdated = node.gateway(token="from-etcd.17")
        assert outdated.call("MemberList").members and outdated.error("MemberRemove", ID=member).args == INVALID_TOKEN
        assert anonymous.error("MemberRemove", ID=member).args == NO_TOKEN and outcome(app, "MemberRemove", ID=member) == DENIED
        assert app.call("AuthStatus").enabled and app.put(b"app/a") and outcome(app, "Put", key=b"b") == DENIED
        assert native(node, None, "POST", f"/v1/locks/{name}/acquire")[0] == 201
        assert not native(node, None, "GET", "/v1/auth/me")[1]["access_control"]
    login(cluster["n3"], "root").call("AuthDisable")
    assert first.put(b"b") and first.call("AuthEnable")
    for node in cluster.nodes.values():
        assert [native(node, None, *request)[0] for request in (("PUT", "/v1/kv/b"), ("DELETE", "/v1/auth"))] == [401, 401]


def test_a_new_password_ends_the_old_logins_and_keeps_the_leases(guarded, root):
    add_user(root, "changing", {"key": b"k"})
    client = login(guarded, "changing")
    lease = client.grant()
    for password in "pässword " * 8, "coordd_like.a.token", PASSWORD:
        root.call("UserChangePassword", name="changing", password=password)
        assert client.error("Range", key=b"k").args == INVALID_TOKEN
        client = login(guarded, "changing", password)
        assert client.put(b"k", lease=lease)
    for password in "", "wrong", PASSWORD + "\0x":
        assert client.error("Authenticate", name="changing", password=password).args == AUTH_FAILED
    root.call("UserDelete", name="changing")
    root.call("UserAdd", name="changing", password=PASSWORD)
    assert login(guarded, "changing") and client.error("Range", key=b"k").args == INVALID_TOKEN
    shown = guarded.log_text() + str([as_admin(guarded, "GET", path) for path in ("/v1/events", "/v1/auth/tokens")])
    assert "etcd.user_password" in shown and "$2" not in shown and PASSWORD not in shown


def test_a_watch_outlives_a_password_change_as_in_etcd(own_node, tmp_path):
    with closing(start_real_etcd(tmp_path)) as etcd:
        for server in etcd, own_node():
            add_user(server.gateway(), "ann", {"key": b"k"})
            add_root(server.gateway())
            with login(server, "ann", transport="grpc") as client, watch(client, key=b"k") as stream:
                login(server, "root").call("UserChangePassword", name="ann", password="another")
                assert client.error("Range", key=b"k").args == INVALID_TOKEN
                assert login(server, "root").put(b"k", b"later") and events(stream, 1)[0].kv.value == b"later"


def test_a_user_watches_and_locks_only_within_its_ranges(guarded, root):
    add_user(root, "ranged", {"key": b"m", "range_end": b"p"}, {"key": b"p", "range_end": b"s"})
    client = login(guarded, "ranged")
    assert client.call("Lock", name=b"n", lease=client.grant()).key and outcome(client, "Lock", name=b"s") == DENIED
    with client.stream("Watch", create(key=b"m", range_end=b"t")) as stream:
        assert DENIED[1] in stream.receive().cancel_reason
    with watch(client, key=b"m", range_end=b"s") as stream:
        root.call("RoleRevokePermission", role="ranged", key=b"m", range_end=b"p")
        assert root.put(b"o") and root.put(b"q") and events(stream, 1)[0].kv.key == b"q"
        as_admin(guarded, "DELETE", "/v1/auth/tokens/etcd:ranged")
        assert stream.error().code == "UNAVAILABLE"


def test_a_right_on_all_keys_of_another_users_lease_is_a_right_on_the_lease(guarded, root):
    add_user(root, "sharing", {"key": b"shared"})
    client, lease = login(guarded, "sharing"), root.grant()
    assert root.put(b"shared", lease=lease) and root.put(b"private", lease=lease)
    assert outcome(client, "LeaseTimeToLive", ID=lease, keys=True) == outcome(client, "LeaseRevoke", ID=lease) == DENIED
    root.put(b"private")
    assert client.call("LeaseTimeToLive", ID=lease, keys=True).keys == [b"shared"] and client.call("LeaseRevoke", ID=lease)


def renewal(client, lease):
    with client.stream("LeaseKeepAlive", {"ID": lease}) as stream:
        error = stream.end()
    return (error.code, error.message[:len(DENIED[1])]) if error else "ok"


@pytest.mark.parametrize("has_owner", [False, True])
def test_renewing_and_attaching_need_write_permission_on_all_keys_of_the_lease(own_node, has_owner):
    """Like an imported lease, one from before AuthEnable has no owner."""
    node = own_node()
    anonymous = node.gateway()
    add_user(anonymous, "app", prefix_range(b"b/"), {"key": b"b/2"}, {"key": b"d", "range_end": b"d" * 4116},
             {"key": b"f"}, {"key": b"x", "range_end": b"\0"})
    early, with_lock = anonymous.grant(), anonymous.grant()
    assert native(node, None, "POST", f"/v1/locks/a/acquire?lease=L{with_lock:x}")[0] == 201
    add_root(anonymous)
    root, app = login(node, "root"), login(node, "app")
    lease = root.grant() if has_owner else early
    for key in b"b/1", b"b/2", b"b/3", b"d", b"d" * 4096, b"f", b"x", b"y":
        assert app.put(key, lease=lease) and renewal(app, lease) == "ok"
    for key in b"a", b"b0", b"e", b"f\0":
        root.put(key, lease=lease)
        assert renewal(app, lease) == outcome(app, "Put", key=b"f", lease=lease) == DENIED, key
        assert outcome(app, "Lock", name=b"b", lease=lease) == DENIED
        root.put(key)
    assert renewal(root, app.grant()) == "ok"
    assert native(node, None, "POST", f"/v1/locks/b/acquire?lease=L{early:x}")[0] == 401
    assert renewal(root, with_lock) == DENIED


def test_root_has_no_right_beyond_the_etcd_api(guarded, root):
    secret = root.headers["Authorization"]
    for method, path in ("GET", "/v1/kv/a"), ("POST", "/v1/locks/a/acquire"), ("POST", "/v1/auth/tokens?name=etcd:x"):
        assert native(guarded, secret, method, path)[0] == native(guarded, PASSWORD, method, path)[0] == 401
    with root.stream("Snapshot", {}) as stream:
        assert stream.error().code == DENIED[0]
    member = root.call("MemberList").members[0].ID
    assert outcome(root, "MemberRemove", ID=member) == outcome(root, "MoveLeader", targetID=member) == DENIED
    token = create_token(guarded, "etcd:holder", {"/locks/*": ["use"]})
    for path in "/v1/leases?ttl=1h", "/v1/locks/held/acquire?ttl=1h":
        lease = int(native(guarded, token, "POST", path)[1]["lease"][1:], 16)
        assert outcome(root, "LeaseRevoke", ID=lease) == outcome(root, "Put", key=b"a", lease=lease) == DENIED


@pytest.mark.parametrize("prefix", ["", "etcd:"])
def test_no_call_changes_what_the_operator_has_configured(guarded, root, prefix):
    token = create_token(guarded, prefix + "ops", {"*": ["read", "use"]})
    for client in root, guarded.gateway(token=ADMIN):
        assert "cannot turn it off" in client.error("AuthDisable").message
        for method, fields in [("UserDelete", {"name": "ops"}), ("UserChangePassword", {"name": "ops"}),
                               ("UserRevokeRole", {"name": "ops", "role": "ops"}), ("RoleDelete", {"role": "ops"}),
                               ("UserGrantRole", {"user": "root", "role": "ops"}),
                               ("UserGrantRole", {"user": "ops", "role": "root"}),
                               ("RoleGrantPermission", {"name": "ops", "perm": {"key": b"a"}})]:
            assert "name not found" in client.error(method, **fields).message
    if prefix:
        assert all("already exists" in root.error(method, name="ops").message for method in ("UserAdd", "RoleAdd"))
    assert "ops" not in [*root.call("UserList").users, *root.call("RoleList").roles]
    assert native(guarded, token, "PUT", "/v1/kv/a", "1")[0] < 300 and login(guarded, "root", token).put(b"a")


def test_roles_and_policies_give_each_other_nothing(guarded, root):
    add_user(root, "anonymous", {"key": b"a"})
    assert guarded.gateway().error("Range", key=b"a").args == NO_TOKEN and native(guarded, None, "GET", "/v1/kv/a")[0] == 401
    path = "/v1/auth/policies/etcd:anonymous"
    assert as_admin(guarded, "GET", path)["etcd_permissions"] == [{"type": "readwrite", "key": "a", "range_end": ""}]
    token = as_admin(guarded, "POST", "/v1/auth/tokens", {"name": "borrower", "policies": ["etcd:anonymous"]})["token"]
    assert outcome(guarded.gateway(token=token), "Range", key=b"a") == DENIED
    everything = {"rules": [{"path": "*", "may": ["read"]}]}
    assert native(guarded, ADMIN, "PUT", path, everything)[0] == 422
    assert native(guarded, ADMIN, "POST", "/v1/auth/tokens/etcd:anonymous/rotate")[0] == 422
    as_admin(guarded, "DELETE", path)
    as_admin(guarded, "PUT", path, everything)
    assert outcome(login(guarded, "anonymous"), "Range", key=b"a") == DENIED


def test_a_token_cannot_gain_rights_or_time_through_a_user(guarded):
    manager = create_token(guarded, "manager", {"/auth/*": ["read", "use", "manage"]})
    almighty = create_token(guarded, "almighty", {"*": ["read", "use", "manage"]})
    brief = as_admin(guarded, "POST", "/v1/auth/tokens", {"name": "brief", "policies": ["almighty"], "ttl": "1h"})["token"]
    for token in manager, brief:
        for method in ("AuthEnable AuthDisable UserAdd UserDelete UserChangePassword UserGrantRole UserRevokeRole RoleAdd "
                       "RoleDelete RoleGrantPermission RoleRevokePermission").split():
            assert outcome(guarded.gateway(token=token), method) == DENIED, method
    assert guarded.gateway(token=almighty).call("RoleAdd", name="permitted")
    for operation in "etcd.login", "etcd.enroll":
        item = {"op": operation, "user": "root"}
        assert native(guarded, almighty, "POST", "/v1/txn", {"then": [item]})[0] == 400
        assert "bad_field" in str(native(guarded, almighty, "POST", "/v1/batch", {"requests": [item]}))


def test_a_certificate_is_the_user_with_its_name_unless_it_has_a_policy(own_node, tmp_path):
    authority = Authority(tmp_path, "ours")
    certificate, key = authority.certificate("node", names="IP:127.0.0.1")
    node = own_node(*map(str, ["--listen", "http://127.0.0.1:0", "--tls-cert", certificate, "--tls-key", key, "--tls-client-ca",
                               authority.ca, *admin_token_flags(tmp_path, ADMIN)]))
    with node.grpc(ca=authority.ca, token=ADMIN) as admin:
        add_user(admin, "tenant", {"key": b"a"}, options={"no_password": True})
        for password in "", PASSWORD:
            assert admin.error("Authenticate", name="tenant", password=password).args == AUTH_FAILED
    with node.grpc(ca=authority.ca, identity=authority.certificate("tenant")) as tenant:
        assert [outcome(tenant, "Put", key=key) for key in (b"a", b"b")] == ["ok", DENIED]
        as_admin(node, "PUT", "/v1/auth/policies/cert:tenant", {"rules": [{"path": "/kv/b", "may": ["use"]}]})
        assert [outcome(tenant, "Put", key=key) for key in (b"a", b"b")] == [DENIED, "ok"]


def test_guesses_wait_in_a_bounded_queue_that_delays_no_token_and_no_request(guarded, root):
    with Connection(guarded.etcd_port) as raw:
        streams = [raw.start("Authenticate", message("Authenticate", name="root", password=str(n))) for n in range(700)]
        assert raw.status(streams[-1]) == ("RESOURCE_EXHAUSTED", "etcdserver: too many requests")
        assert login(guarded, "root", ADMIN).put(b"a") and root.put(b"a")
    until(lambda: outcome(root, "Authenticate", name="root", password=PASSWORD) == "ok", "the guesses are cancelled")


@pytest.mark.parametrize("method, fields, text", [
    ("UserAdd", {}, "user name is empty"),
    ("UserAdd", {"name": "a", "password": "\0"}, "zero byte"),
    ("UserGet", {"name": "n" * 600}, "250 bytes"),
    ("Authenticate", {"name": "n" * 600}, "authentication failed"),
    ("RoleAdd", {"name": "a\n"}, "control characters"),
    ("RoleGrantPermission", {}, "permission not given"),
    ("RoleGrantPermission", {"perm": {"key": b"b", "range_end": b"a"}}, "invalid auth management"),
    ("RoleGrantPermission", {"perm": {"key": b"b", "permType": -2}}, "invalid auth management"),
    ("RoleGrantPermission", {"perm": {"key": b"k" * 5000}}, "4116 bytes"),
    ("UserChangePassword", {"name": "root", "hashedPassword": base64.b64encode(b"$2a$31$" + b"." * 53)}, "at most 16"),
], ids=range(10))
def test_bad_input_gets_a_clear_error(root, method, fields, text):
    error = root.error(method, **fields)
    assert error.code == "INVALID_ARGUMENT" and text in error.message
