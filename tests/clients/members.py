"""Members and discovered lists, for the cases of the conformance suite."""

from typing import Any

from tests.clients.driver import eventually


def join(t: Any, id: str, **details: Any) -> None:
    t.api("PUT", "groups/{}/members/" + id, {"ttl": "1h", **details})


def member(t: Any, id: str = "m") -> Any:
    return t.api("GET", "groups/{}/members/" + id)


def pick(found: Any, count: int = 1) -> Any:
    return found.tell("pick", count=count).result()


def lists(found: Any, *ids: str) -> None:
    eventually(lambda: pick(found)["members"] == list(ids), f"{found.driver.name} lists {ids}")
