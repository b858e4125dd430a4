"""Configuration that acts on a caller's behalf: the warning, the problem rights_lost and lasting_configuration."""

import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.support.access import ADMIN, ask, make_token
from tests.support.issuer import Issuer
from tests.support.node import Node, until

ACTIONS = [{"op": "queue.enqueue", "queue": "target", "payload": 1}]


@pytest.fixture
def secured(tmp_path: Path) -> Iterator[Node]:
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin")) as node:
        make_token(node, "shop", ("/queues/*", "use manage"), ("/schedules/*", "manage"))
        make_token(node, "little", ("/kv/*", "read"))
        yield node


def call(node: Node, method: str, path: str, body: Any = None, token: str = ADMIN) -> Any:
    status, _, result = ask(node, token, method, "/v1/" + path, body)
    assert status < 300, result
    return result


def configure(node: Node, token: str) -> list[Any]:
    return [call(node, "PUT", "schedules/s", {"queue": "target", "every": "1h"}, token),
            call(node, "PUT", "queues/q", {"dead_letter": "target"}, token),
            call(node, "POST", "leases", {"ttl": "1h", "on_expire": ACTIONS}, token)]


def warnings(node: Node, token: str) -> list[bool]:
    return ["stops working" in result.get("warning", "") for result in configure(node, token)]


def wait_for_problems(node: Node, *kinds: str) -> None:
    until(lambda: set(kinds) == {problem["object"].split("/")[1] for problem in call(node, "GET", "cluster")["problems"]
                                 if problem["code"] == "rights_lost"}, f"rights_lost for {kinds}", pause_s=0.1)


def trust(node: Node, issuer: Issuer, lasting: bool) -> None:
    """The second binding always lasts, but must not prolong the rights of the first."""
    call(node, "PUT", "auth/issuers/ci", issuer.settings() | {"bindings": [
        {"claims": {"sub": "builder"}, "policies": ["shop"], "lasting_configuration": lasting},
        {"claims": {"sub": "*"}, "policies": ["little"], "lasting_configuration": True}]})


def test_an_expiring_token_is_warned_and_its_loss_is_diagnosed(secured: Node) -> None:
    permanent = call(secured, "POST", "auth/tokens", {"name": "permanent", "policies": ["shop"]})["token"]
    brief = call(secured, "POST", "auth/tokens", {"name": "brief", "policies": ["shop"], "ttl": "1h"})["token"]
    assert not any(warnings(secured, ADMIN) + warnings(secured, permanent))
    assert all(warnings(secured, brief))
    assert "warning" not in call(secured, "PUT", "queues/plain", {"max_attempts": 2}, brief)
    call(secured, "DELETE", "auth/tokens/brief")
    wait_for_problems(secured, "schedules", "queues", "leases")
    configure(secured, permanent)
    wait_for_problems(secured, "leases")


def test_configuration_lasts_as_long_as_its_binding_allows(secured: Node, tmp_path: Path) -> None:
    issuer, rotated = Issuer(tmp_path), Issuer(tmp_path, kid="two")
    trust(secured, issuer, True)
    assert not any(warnings(secured, issuer.sign()))
    trust(secured, rotated, False)
    wait_for_problems(secured, "schedules", "queues", "leases")
    trust(secured, rotated, True)
    wait_for_problems(secured)
    call(secured, "DELETE", "auth/issuers/ci")
    wait_for_problems(secured, "schedules", "queues", "leases")


def test_a_jwt_without_a_lasting_binding_only_repeats_stored_configuration(secured: Node, tmp_path: Path) -> None:
    trust(secured, issuer := Issuer(tmp_path), False)
    schedule = {"queue": "target", "every": "1h"}
    for method, path, body in (("PUT", "schedules/s", schedule), ("PUT", "queues/q", {"dead_letter": "target"}),
                               ("PATCH", "queues/q", {"dead_letter": "target"}),
                               ("POST", "txn", {"then": [{"op": "schedule.put", "schedule": "s"} | schedule]})):
        status, _, error = ask(secured, issuer.sign(), method, "/v1/" + path, body)
        assert status == 400 and "lasting_configuration" in error["detail"], (path, error)
    assert ask(secured, ADMIN, "GET", "/v1/schedules/s")[0] == ask(secured, ADMIN, "GET", "/v1/queues/q")[0] == 404
    configure(secured, ADMIN)
    assert all(warnings(secured, issuer.sign()))
    call(secured, "PATCH", "schedules/s", {"every": "2h"}, issuer.sign())


def test_lasting_configuration_acts_after_its_jwt_has_expired(secured: Node, tmp_path: Path) -> None:
    issuer = Issuer(tmp_path)
    trust(secured, issuer, True)

    def accepted(method: str, path: str, body: Any) -> str:
        jwt: str = issuer.sign(exp=int(time.time()) + 2)
        return jwt if ask(secured, jwt, method, path, body)[0] < 300 else ""

    jwt = until(lambda: accepted("PUT", "/v1/schedules/s", {"queue": "runs", "every": "1s", "overlap": "allow"}), "a schedule")
    until(lambda: accepted("POST", "/v1/leases", {"ttl": "3s", "on_expire": ACTIONS}), "a lease")
    until(lambda: ask(secured, jwt, "GET", "/v1/auth/me")[0] == 401, "the expiry", pause_s=0.1)
    fired = call(secured, "GET", "schedules/s")["counts"]["fired"]
    until(lambda: call(secured, "GET", "schedules/s")["counts"]["fired"] > fired, "a later run", pause_s=0.1)
    until(lambda: ask(secured, ADMIN, "GET", "/v1/queues/target")[2].get("ready"), "on_expire", pause_s=0.1)
