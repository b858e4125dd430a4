"""What the two Python drivers share. ../README.md describes the protocol."""

import json
import os
import sys
import threading
import time

import coordd

KINDS = {coordd.Held: "held", coordd.Lost: "lost", coordd.Refused: "refused", coordd.Unavailable: "unavailable",
         coordd.Unknown: "unknown", coordd.Stopped: "cancelled", ValueError: "invalid", TypeError: "invalid"}
output = threading.Lock()


def emit(id, event, **fields):
    with output:
        sys.stdout.write(json.dumps({"id": id, "event": event, **fields}) + "\n")
        sys.stdout.flush()


def emit_error(id, error):
    emit(id, "error", kind=KINDS.get(type(error), "other"), message=repr(error), code=getattr(error, "code", None),
         holder=getattr(error, "holder", None), idempotency_key=getattr(error, "idempotency_key", None))


def emit_granted(id, grant):
    emit(id, "granted", token=grant.token, names=getattr(grant, "names", None))


def emit_batch(id, batch):
    emit(id, "batch", revision=batch.revision, reset=batch.reset,
         events=[{"type": event.type, "path": event.path} for event in batch.events])


def spin(id, grant, file):
    emit(id, "spinning")
    while not os.path.exists(file):
        time.sleep(0.005)
    grant.check()


def end_attempt(payload):
    match payload["do"]:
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
    load, health = options.pop("load", None), options.pop("health", None)
    return options | {"load": lambda: load, "health": lambda: health}


def txn_options(options):
    return {{"if": "if_", "else": "else_"}.get(name, name): value for name, value in options.items()}


def entry_result(entry):
    return entry and {"value": entry.text, "revision": entry.revision}
