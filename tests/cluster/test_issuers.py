"""Issuers in a cluster: a follower that is behind catches up before it rejects a JWT, and no node stores a private key."""

from tests.support.cluster import STEADY, Cluster
from tests.support.issuer import Issuer
from tests.support.node import Client, read_answer, until

ADMIN = "an-admin-token-for-tests"
REQUESTS = [("GET", "/v1/locks/a", 200), ("POST", "/v1/locks/a/acquire?ttl=1h&mode=shared", 201)]


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def test_a_lagging_follower_accepts_a_new_issuer_key_and_binding(tmp_path):
    (tmp_path / "admin").write_text(ADMIN)
    first, second = Issuer(tmp_path), Issuer(tmp_path, kid="two")
    new_binding = second.settings("locks") | {"bindings": [{"claims": {"sub": "builder"}, "policies": ["locks"]}]}
    changes = [(first.settings("locks"), first.sign()), (second.settings("locks"), second.sign()), (new_binding, second.sign())]
    with Cluster(tmp_path, 3, *STEADY, "--admin-token-file", str(tmp_path / "admin"), proxied=True) as cluster:
        leader, follower, _ = cluster.roles()

        def put(path, body):
            assert cluster[leader].request("PUT", f"/v1/auth/{path}", body, bearer(ADMIN))[0] == 200

        put("policies/locks", {"rules": [{"path": "/locks/*", "may": ["read", "use"]}]})
        until(lambda: cluster[follower].request("GET", "/v1/locks/a")[0] == 401, "the follower has access control on")
        for settings, token in changes:
            cluster.proxy.set(leader, follower, hold=True)
            put("issuers/ci", settings)
            clients = [Client(cluster[follower].port) for _ in REQUESTS]
            for client, (method, path, _) in zip(clients, REQUESTS):
                client.send(method, path, headers=bearer(token))
            stale = cluster[follower].request("GET", "/v1/locks/a?consistency=stale", headers=bearer(token))[0]
            assert stale == (200 if settings is new_binding else 401)  # The follower really is behind.
            cluster.proxy.heal()
            for client, (method, path, status) in zip(clients, REQUESTS):
                with client:
                    answer = read_answer(client.connection)
                if answer[0] in (503, 504):  # This is issuer_changed, unless a very slow machine has lost its leader.
                    answer = cluster[follower].request(method, path, headers=bearer(token))
                assert answer[0] == status, answer


def test_no_node_writes_a_rejected_private_key(tmp_path):
    secret, issuer = "cHJpdmF0ZS1rZXktbWF0ZXJpYWw", Issuer(tmp_path)
    private = issuer.jwk | {"d": secret}
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        leader, follower, _ = cluster.roles()
        settings = issuer.settings() | {"bindings": []}
        until(lambda: cluster[follower].request("PUT", "/v1/auth/issuers/ci", settings)[0] == 200, "issuers are available")
        for keys in ({"keys": [private]}, [7, private], private, f"-----BEGIN PRIVATE KEY-----\n{secret}"):
            put = {"op": "issuer.put", "name": "ci"} | settings | {"keys": keys}
            requests = [("PUT", "/v1/auth/issuers/ci", settings | {"keys": keys}), ("POST", "/v1/txn", {"else": [put]}),
                        ("POST", "/v1/leases", {"on_expire": [put]}),
                        ("POST", "/v1/txn", {"then": [{"op": "lease.create", "on_expire": [put]}]})]
            for node in (leader, follower):
                for request in requests:
                    status, _, problem = cluster[node].request(*request)
                    assert status == 422 and problem["detail"].startswith("keys "), problem
        assert cluster[follower].request("PUT", "/v1/kv/last", "the-last-write")[0] == 201
        written = b"".join(path.read_bytes() for path in tmp_path.rglob("*") if path.is_file() and "ballast" not in path.name)
        assert b"the-last-write" in written and secret.encode() not in written
