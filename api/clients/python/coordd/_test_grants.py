"""Ends grants at the node for the test fixture, and lets their holders in this process notice it immediately."""

from collections.abc import Callable
from typing import Literal, get_args

from ._blocking import Client
from ._engine import Engine
from ._flows import ENDED
from ._grants import STOP_AT, Tenure
from ._signals import suppress
from .errors import Error, Refused

Kind = Literal["lock", "election", "task", "member", "once", "session"]


def end(client: Client, tenure: Tenure) -> None:
    if not tenure.valid():
        raise Error(f"the {tenure.kind} {tenure.name!r} is not held: {tenure.reason}")
    tenure.crashed = tenure.kind == "member"
    client._run(client._nodes.send(tenure.release()))


def end_named(client: Client, kind: Kind, name: str) -> None:
    if kind not in get_args(Kind):
        raise ValueError(f"the kind of a grant must be one of {', '.join(get_args(Kind))}, not {kind!r}")
    try:
        if not _end_if_held(client, kind, name):
            raise Error(f"the {kind} {name!r} is not held")
    except Refused as error:
        if error.status not in ENDED:
            raise
        raise Error(f"the {kind} {name!r} is not held: {error}") from error


def _end_if_held(client: Client, kind: Kind, name: str) -> bool:
    call, (parent, _, id) = client._call, name.rpartition("/")
    if kind in ("task", "member") and not (parent and id):
        raise ValueError(f"the name of a task is QUEUE/ID, and that of a member is GROUP/ID, but this name is {name!r}")
    if kind == "lock":
        return bool(call("lock.break", {"name": name})["ended"])
    if kind == "election":
        call("election.break", {"name": name})
        return True
    if kind == "member":
        call("group.fail", {"group": parent, "id": id})
        return True
    if kind == "task":
        if token := call("queue.get_task", {"queue": parent, "id": id})["token"]:
            call("queue.release", {"queue": parent, "id": id, "token": token})
        return bool(token)
    if kind == "once":
        found = [call("once.get", {"name": name})]
    else:
        leases = call("lease.list", {"prefix": name, "limit": 1000})["leases"]
        found = [each for each in leases if each["owner"] == name and each["kind"] == "named"]
    return bool([call("lease.revoke", {"id": each["lease"]}) for each in found if each["lease"]])


def signal_ended(client: Client) -> None:
    """Sends the renewals of all grants now, and signals those that the node has ended."""
    for engine in list(Engine.instances):
        for tenure in filter(Tenure.valid, engine.tenures.copy()):
            try:
                for request in tenure.renewals():
                    client._run(client._nodes.send(request))
            except Refused as error:
                if error.status not in ENDED:
                    raise
                tenure.lose(str(error), error.code)


def signal_outlasted(outage: float) -> None:
    """Signals the holders that would have given up during an outage of this length."""
    signal(lambda tenure: outage >= tenure.ttl * STOP_AT and not tenure.persistent,
           f"not renewed during an outage of {outage:g} s")


def signal(selected: Callable[[Tenure], bool], reason: str) -> None:
    for engine in list(Engine.instances):
        for tenure in filter(selected, engine.tenures.copy()):
            with suppress(RuntimeError):  # The loop is closed.
                tenure.lose(reason)
                engine.loop.call_soon_threadsafe(engine.drop, tenure)  # This also wakes up a loop in another thread.
