"""What the two Python drivers share. ../README.md describes the protocol."""

import asyncio
import ctypes
import functools
import inspect
import json
import os
import sys
import threading
import time
from contextlib import contextmanager
from dataclasses import dataclass
from datetime import datetime, timedelta
from typing import Any
from uuid import UUID

import coordd

KINDS = {coordd.Held: "held", coordd.Lost: "lost", coordd.Refused: "refused", coordd.Unavailable: "unavailable",
         coordd.Unknown: "unknown", coordd.Stopped: "cancelled", ValueError: "invalid", TypeError: "invalid",
         coordd.errors.Closed: "unavailable", coordd.errors.ClosedBeforeGrant: "unavailable"}
TYPES = {"integer": int, "float": float, "boolean": bool, "string": str, "time": datetime, "duration": timedelta, "bytes": bytes,
         "list": list[int]}
output = threading.Lock()


def emit(id, event, **fields):
    with output:
        sys.stdout.write(json.dumps({"id": id, "event": event, **fields}) + "\n")
        sys.stdout.flush()


def emit_error(id, error):
    emit(id, "error", kind=KINDS.get(type(error), "other"), message=repr(error), code=getattr(error, "code", None),
         holder=getattr(error, "holder", None), idempotency_key=getattr(error, "idempotency_key", None))


def emit_granted(id, grant):
    emit(id, "granted", token=grant.token, names=getattr(grant, "names", None), lease=getattr(grant, "lease", None))


def emit_batch(id, batch):
    emit(id, "batch", revision=batch.revision, reset=batch.reset,
         events=[{"type": event.type, "path": event.path} for event in batch.events])


def spin(id, grant, file):
    emit(id, "spinning")
    while not os.path.exists(file):
        time.sleep(0.005)
    grant.check()


def saturate(id, file):
    emit(id, "saturated")
    os.close(ctypes.PyDLL(None).open(file.encode(), os.O_RDONLY))  # Unlike CDLL, PyDLL keeps the GIL.


def suspend(seconds):
    real = time.clock_gettime
    time.clock_gettime = lambda clock: real(clock) + (seconds if clock == time.CLOCK_BOOTTIME else 0)


def deferred(scope, form):
    """Returns a function whose work has yet to run when the call returns."""
    async def coroutine(*_):
        await asyncio.sleep(0)
        emit(scope.id, "working")
        while not scope.finish.is_set():
            await asyncio.sleep(0.02)

    async def generator(*_):
        yield await coroutine()

    return {"async": coroutine, "wrapped_async": lambda *_: coroutine(),
            "generator": generator, "wrapped_generator": lambda *_: generator()}[form]


async def consume(work):
    result = await work if inspect.isawaitable(work) else work
    if inspect.isasyncgen(result):
        async for _ in result:
            pass


class Unprintable(Exception):
    def __str__(self):
        return None


def end_attempt(task):
    payload = task.payload
    match payload["do"]:
        case "inputs":
            return [each["result"] and each["result"][0] for each in task.data["inputs"]]
        case "unprintable":
            raise Unprintable
        case "increment":
            return payload["number"] + 1
        case "fail":
            raise RuntimeError(payload["message"])
        case "retry":
            raise coordd.Retry(after=payload["after"])
        case "release":
            raise coordd.Release(delay=payload["delay"])
        case "permanent":
            raise coordd.Permanent(payload["message"])
    if "depth" in payload:
        return json.loads("[" * payload["depth"] + "]" * payload["depth"])
    return "x" * payload["size"] if "size" in payload else payload.get("result")


def member_options(options):
    def check_health():
        while file and os.path.exists(file):
            time.sleep(0.02)
        return health or file and "pass"

    load, health, file = (options.pop(name, None) for name in ("load", "health", "stall_file"))
    return options | {"load": lambda: load, "health": check_health}


def txn_options(options):
    return {{"if": "if_", "else": "else_"}.get(name, name): value for name, value in options.items()}


def entry_result(entry):
    return entry and {"value": entry.text, "revision": entry.revision}


def resolve_grants(options, scopes):
    for name in options.keys() & {"fence", "session"}:
        grant = scopes[options[name]].grant
        options[name] = getattr(grant, "current", grant)


@dataclass
class Values:
    text: str
    count: int
    at: datetime
    id: UUID


def parse_values(text, count, at, id):
    return text, int(count), datetime.fromisoformat(at), UUID(id)


def format_values(values):
    return {"text": values.text, "count": str(values.count), "at": values.at.isoformat(), "id": str(values.id)}


class Announce(coordd.Middleware):
    def __init__(self, id):
        self.id = id

    @contextmanager
    def handle(self, task):
        emit(self.id, "task", task=task.id, headers=task.headers, nominal=task.nominal and task.nominal.isoformat())
        yield


def echo(type):
    def required(value: TYPES.get(type)):
        return {"value": value}

    def optional(value: int | None = None):
        return {"value": value}

    return optional if type == "optional" else required


def declare(app, name, queue, asynchronous, type=None):
    def plain(text: str, count: int, at: datetime, id: UUID) -> Values:
        if text == "fail":
            raise coordd.Permanent("failed on purpose")
        return Values(f"{name}:{text}", count + 1, at + timedelta(seconds=1), id)

    @functools.wraps(plain)
    async def coroutine(*arguments):
        return plain(*arguments)

    return app.task(name=name, queue=queue)(echo(type) if type else coroutine if asynchronous else plain)


@contextmanager
def serving(id, settings, tasks, asynchronous):
    with coordd.Client(**settings, middleware=[Announce(id)]) as client:
        app = coordd.App(client)
        for task in tasks:
            declare(app, **task, asynchronous=asynchronous)
        yield app


def named(client, options):
    names = {"headers", "key", "duplicate", "after", "debounce", "max_delay", "group"}
    given = {name: options[name] for name in options.keys() & names}
    return declare(coordd.App(client), options["name"], options["queue"], False).options(**given)


def format_status(task: Any) -> dict[str, Any]:
    return {"state": task["state"], "progress": task["progress"]}


def format_job(job):
    return {"id": job.id, "deduplicated": job.deduplicated, "replaced": job.replaced}


def schedule(client, options):
    task = named(client, options)
    call, every = task.prepare(*parse_values(**options["arguments"])), options["every"]
    if "names" in options:
        task.app.schedule_many({"name": name, "call": call, "every": every} for name in options["names"])
    else:
        task.app.schedule(options["schedule"], call, every=every)


def picks(found, count):
    picked = filter(None, (found.pick() for _ in range(count)))
    return {"members": [each["id"] for each in found.members], "picks": [each["id"] for each in picked]}
