"""JWTs with real signatures against a real node. tests/unit/access/test_issuer.c has the rules for claims and bindings."""

import base64
import json
import os
import subprocess
import time

import pytest

from tests.support.issuer import Issuer, base64url
from tests.support.node import Node, binary, read_answer, until
from tests.support.stream import Stream

ADMIN = "an.admin-token.with-dots"  # It must not be mistaken for a JWT.
RULES = {"rules": [{"path": "/locks/*", "may": ["read", "use"]}, {"path": "/kv/*", "may": ["read", "use"]}]}


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


def ask(node, token, method, path, body=None):
    status, _, answer = node.request(method, path, body, bearer(token))
    return status, answer


def trust(node, settings):
    status, answer = ask(node, ADMIN, "PUT", "/v1/auth/issuers/ci", settings)
    assert status == 200, answer
    return answer


@pytest.fixture(scope="module")
def guarded(tmp_path_factory):
    directory = tmp_path_factory.mktemp("jwt")
    (directory / "admin").write_text(ADMIN)
    with Node(directory, "--admin-token-file", str(directory / "admin")) as node:
        assert ask(node, ADMIN, "PUT", "/v1/auth/policies/builds", RULES)[0] == 200
        yield node


@pytest.fixture
def issuer(guarded, tmp_path):
    issuer = Issuer(tmp_path)
    trust(guarded, issuer.settings("builds"))
    return issuer


@pytest.mark.parametrize("algorithm", ["RS256", "PS384", "ES256", "ES384", "ES512", "EdDSA", "Ed25519"])
def test_only_the_issuers_signature_is_accepted(guarded, tmp_path, algorithm):
    issuer, stranger = Issuer(tmp_path, algorithm), Issuer(tmp_path, algorithm, "two")
    trust(guarded, issuer.settings("builds"))
    token = issuer.sign()
    status, me = ask(guarded, token, "GET", "/v1/auth/me")
    assert (status, me["identity"], me["policies"]) == (200, "jwt:ci:builder", ["builds"])
    signed_part, signature = token.rsplit(".", 1)
    raw = base64.urlsafe_b64decode(signature + "==")
    forgeries = [stranger.sign({"kid": "one", "jwk": stranger.jwk}), f"{issuer.sign(sub='root').rsplit('.', 1)[0]}.{signature}"]
    forgeries += [f"{signed_part}.{base64url(each)}" for each in (b"", raw[:-1], raw + b"\0", bytes(len(raw)))]
    for forgery in forgeries:
        status, problem = ask(guarded, forgery, "GET", "/v1/auth/me")
        assert (status, problem["detail"]) == (401, "the JWT's signature is invalid")


def test_an_rsa_key_verifies_the_algorithm_that_it_names_or_else_all(guarded, tmp_path):
    issuer = Issuer(tmp_path, "RS512")
    tokens = {name: issuer.sign({"alg": name}) for name in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")}

    def accepted():
        trust(guarded, issuer.settings("builds"))
        return [name for name, token in tokens.items() if ask(guarded, token, "GET", "/v1/auth/me")[0] == 200]

    del issuer.jwk["alg"]
    assert accepted() == list(tokens)
    for name in ("RS256", "PS512"):
        issuer.jwk["alg"] = name
        assert accepted() == [name]


def test_a_spiffe_bundle_verifies_jwts_only_with_its_jwt_keys(guarded, tmp_path):
    issuer, x509 = Issuer(tmp_path, "ES256"), Issuer(tmp_path, "ES256", "ca")
    bundle = {"keys": [x509.jwk | {"use": "x509-svid"}, issuer.jwk | {"use": "jwt-svid"}], "spiffe_sequence": 1}
    trust(guarded, issuer.settings("builds") | {"keys": bundle})
    subject = "spiffe://example.org/builder"
    assert ask(guarded, issuer.sign(sub=subject), "GET", "/v1/auth/me")[1]["identity"] == f"jwt:ci:{subject}"
    assert ask(guarded, x509.sign(sub=subject), "GET", "/v1/auth/me")[0] == 401
    assert "jwt_issuer" in ask(guarded, issuer.sign(sub=subject, iss=None), "GET", "/v1/auth/me")[1]["detail"]


def test_a_key_rotation_restores_nothing_that_was_removed(guarded, issuer):
    path = "/v1/auth/issuers/ci"
    outdated = ask(guarded, ADMIN, "GET", path)[1]
    without_bindings = {name: outdated[name] for name in ("issuer", "audience", "keys")}
    assert ask(guarded, ADMIN, "PUT", path, without_bindings)[1]["field"] == "bindings"
    for settings in without_bindings | {"bindings": []}, without_bindings:
        assert "warning" not in trust(guarded, settings)
    if_match = bearer(ADMIN) | {"If-Match": f'"{outdated["revision"]}"'}
    assert guarded.request("PUT", path, issuer.settings("builds"), if_match)[0] == 412
    assert ask(guarded, ADMIN, "PUT", path, outdated)[1]["code"] == "precondition_failed"
    assert ask(guarded, ADMIN, "PUT", path, b"")[0] == 400
    current = ask(guarded, ADMIN, "GET", path)[1]
    assert current["bindings"] == []
    assert ask(guarded, ADMIN, "DELETE", path)[0] == 204
    assert ask(guarded, ADMIN, "PUT", path, current)[0] == 412
    assert ask(guarded, ADMIN, "GET", path)[0] == 404


@pytest.mark.parametrize("method, path", [
    ("GET", "/v1/kv/a"), ("GET", "/v1/kv/a?consistency=stale"), ("PUT", "/v1/kv/a"), ("POST", "/v1/leases/L1/renew"),
    ("GET", "/v1/watch?prefix=/kv/"), ("POST", "/v1/locks/a/hold"), ("GET", "/v1/cluster"), ("GET", "/v1/snapshot")])
def test_every_kind_of_request_names_the_cause(guarded, issuer, method, path):
    status, headers, problem = guarded.request(method, path, headers=bearer(issuer.sign(aud="vault")))
    assert (status, problem["code"]) == (401, "unauthenticated") and 'error="invalid_token"' in headers["WWW-Authenticate"]
    assert "audience (aud)" in problem["detail"]


def test_a_refreshed_jwt_renews_the_same_lock(guarded, issuer, tmp_path):
    status, lock = ask(guarded, issuer.sign(jti="1"), "POST", "/v1/locks/refreshed/acquire?ttl=1h")
    assert status == 201
    successor = Issuer(tmp_path, "ES256", "two")
    trust(guarded, successor.settings("builds"))
    renew = f"/v1/locks/refreshed/renew?token={lock['token']}"
    assert ask(guarded, successor.sign(jti="2"), "POST", renew)[0] == 200
    assert ask(guarded, successor.sign(sub="other"), "POST", renew)[0] == 403
    assert ask(guarded, issuer.sign(jti="1"), "POST", renew)[0] == 401


def test_the_jwt_is_stored_nowhere(guarded, issuer):
    trust(guarded, issuer.settings() | {"bindings": [{"claims": {"sub": "stored"}, "policies": ["builds"]}]})
    valid, invalid = issuer.sign(sub="stored", email="private@example.com"), issuer.sign(aud="vault", email="private@example.com")
    on_expire = {"ttl": "1h", "on_expire": [{"op": "kv.put", "key": "gone", "value": "x"}]}
    assert ask(guarded, valid, "POST", "/v1/leases", on_expire)[0] == 201
    assert ask(guarded, valid, "POST", "/v1/locks/a/break")[0] == 403
    assert ask(guarded, invalid, "POST", "/v1/locks/a/break")[0] == 401
    written = b"".join(path.read_bytes() for path in guarded.directory.rglob("*")
                       if path.is_file() and "ballast" not in path.name)
    written += json.dumps(ask(guarded, ADMIN, "GET", "/v1/events")[1]).encode()
    assert b"stored" in written
    for secret in ["private@example.com", *valid.split(".")[1:], *invalid.split(".")[1:]]:
        assert secret.encode() not in written


@pytest.mark.parametrize("source", ["file", "variable"])
def test_the_command_line_sends_a_jwt_with_many_groups(guarded, issuer, tmp_path, source):
    token = issuer.sign(groups=[f"{number:036}" for number in range(290)])
    assert 15000 < len(token) < 16000
    (tmp_path / "jwt").write_text(token + "\n")
    options, variables = (["--token-file", tmp_path / "jwt"], {}) if source == "file" else ([], {"COORDD_ACCESS_TOKEN": token})
    command = [binary(), "call", "--endpoints", f"http://127.0.0.1:{guarded.port}", *options, "auth.me"]
    done = subprocess.run(command, env=os.environ | variables, capture_output=True, text=True, timeout=60)
    assert "jwt:ci:builder" in done.stdout, done.stderr


def test_what_get_returns_can_be_put(guarded, issuer):
    settings = issuer.settings("builds")
    settings["keys"]["keys"].append(issuer.jwk | {"kid": "encryption", "use": "enc"})
    shown = trust(guarded, b"\xef\xbb\xbf" + json.dumps(settings, indent=2).replace("\n", "\r\n").encode())
    assert shown["keys"] == settings["keys"] and [key["algorithm"] for key in shown["key_status"]] == ["EdDSA", None]
    assert trust(guarded, shown) | {"revision": 0} == shown | {"revision": 0}
    assert [each["name"] for each in ask(guarded, ADMIN, "GET", "/v1/auth/issuers")[1]["issuers"]] == ["ci"]


@pytest.mark.parametrize("removed", ["issuer", "key", "binding"])
def test_streams_and_waits_end_with_what_they_depend_on(guarded, issuer, tmp_path, removed):
    token, lock, settings = issuer.sign(), f"/v1/locks/{removed}", issuer.settings("builds")
    held = ask(guarded, ADMIN, "POST", f"{lock}/acquire?ttl=1h")[1]["token"]
    with Stream(guarded.port, "/v1/watch?prefix=/kv/", headers=bearer(token)) as stream, guarded.client() as waiter:
        assert stream.head()[0] == 200
        waiter.send("POST", f"{lock}/acquire?wait=2m", headers=bearer(token))
        until(lambda: ask(guarded, ADMIN, "GET", lock)[1]["waiter_count"] == 1, "the request waits")

        other_key, other_binding = Issuer(tmp_path, kid="two").jwk, {"claims": {"sub": "other"}, "policies": ["builds"]}
        trust(guarded, settings | {"keys": [other_key, issuer.jwk], "bindings": [other_binding, *settings["bindings"]]})
        assert ask(guarded, ADMIN, "PUT", f"/v1/kv/{removed}", "x")[0] == 201
        assert stream.event()["path"] == f"/kv/{removed}"  # Adding a key or a binding ends nothing.

        if removed == "issuer":
            assert ask(guarded, ADMIN, "DELETE", "/v1/auth/issuers/ci")[0] == 204
        else:
            trust(guarded, settings | ({"keys": [other_key]} if removed == "key" else {"bindings": [other_binding]}))
        assert ask(guarded, ADMIN, "PUT", f"/v1/kv/{removed}", "y")[0] == 200
        assert [event["type"] for event in stream.rest()[0] if event["type"] != "bookmark"] == ["end"]
        assert ask(guarded, ADMIN, "POST", f"{lock}/release?token={held}")[0] == 200
        status, _, problem = read_answer(waiter.connection)
        assert status == ask(guarded, token, "GET", lock)[0] == (403 if removed == "binding" else 401)
        assert ("may not use" if removed == "binding" else "no longer trusted") in problem["detail"]


@pytest.mark.timing
def test_streams_end_when_the_jwt_expires_in_an_idle_cluster(guarded, issuer):
    expires = time.time() + 3
    token = issuer.sign(exp=expires)
    revision = ask(guarded, ADMIN, "PUT", "/v1/kv/polled", "x")[1]["revision"]
    with (Stream(guarded.port, "/v1/watch?prefix=/kv/", headers=bearer(token)) as watch,
          Stream(guarded.port, "/v1/watch?prefix=/kv/", headers=bearer(issuer.sign())) as survivor,
          Stream(guarded.port, "/v1/locks/held/hold", method="POST", headers=bearer(token)) as hold, guarded.client() as poll):
        poll.send("GET", f"/v1/kv/polled?since={revision}&wait=2m", headers=bearer(token))
        assert watch.head()[0] == survivor.head()[0] == 200 and hold.event()["type"] == "held"
        for stream in (watch, hold):
            assert "the JWT has expired" in stream.rest()[0][-1]["detail"]
        assert expires - 0.01 <= time.time() < expires + 3
        assert ask(guarded, ADMIN, "PUT", "/v1/kv/polled", "y")[0] == 200
        assert read_answer(poll.connection)[0] == 401 and survivor.event()["path"] == "/kv/polled"
    for path in ("/v1/kv/polled?consistency=stale", "/v1/watch?prefix=/kv/"):
        assert ask(guarded, token, "GET", path)[0] == 401
    until(lambda: not ask(guarded, ADMIN, "GET", "/v1/locks/held")[1]["holders"], "the lock is released")


def test_a_jwt_does_no_harm_while_access_control_is_off(node, tmp_path, name):
    assert ask(node, Issuer(tmp_path).sign(), "POST", f"/v1/locks/{name}/acquire")[0] == 201
