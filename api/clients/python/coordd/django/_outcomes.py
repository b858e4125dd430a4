"""Stores the return values and exceptions of Django's tasks."""

import json
import re
import traceback
import zlib
from typing import Any

from .. import Client, Permanent, Task
from .. import _flows as flows

INLINE_BYTES, KEY_BYTES = 60_000, 1_500_000  # A task's result may have 64 KiB, and a key's value 1.5 MiB.
TRACEBACK_BYTES = 15_000  # A task's error may have 16 KiB.
KEY_TTL_MARGIN, KEY_TTL_MAX = 600, 366 * 86400


def call_for(client: Client, claim: Task, operation: str, **arguments: Any) -> Any:
    """Raises Lost if the cluster has been replaced, because the claim's ID and token may then belong to a different task."""
    return client._run(flows.use(client._nodes, claim._tenure, operation, arguments))


def store_value(client: Client, claim: Task, value: Any) -> dict[str, Any]:
    """Returns the result of the task. A large value goes into a key that outlasts the task."""
    data = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":")).encode()
    if len(data) <= INLINE_BYTES:
        return {"value": value}
    if len(data := zlib.compress(data)) > KEY_BYTES:
        raise ValueError(f"the return value has {len(data)} bytes after compression, and the limit is {KEY_BYTES}")
    queue = call_for(client, claim, "queue.get", queue=claim.queue)
    retention = queue["config"]["retain_done_ms"] / 1000
    call_for(client, claim, "kv.put", key=f"{claim.queue}/{claim.id}/{claim.token}", value=data,
             ttl=min(retention + KEY_TTL_MARGIN, KEY_TTL_MAX))
    return {"token": claim.token}


def load_value(client: Client, stored: Any) -> Any:
    """Raises LookupError if the value has been deleted."""
    result = stored["result"] or {}
    if "token" not in result:
        return result.get("value")
    if not (entry := client.get(f"{stored['queue']}/{stored['id']}/{result['token']}")):
        raise LookupError("the return value has expired")
    return json.loads(zlib.decompress(entry.value))


def _shorten(text: str, limit: int) -> str:
    data = text.encode(errors="backslashreplace")
    if len(data) > limit:
        data = data[:limit // 4] + b"\n...\n" + data[-limit * 3 // 4:]
    return data.decode(errors="ignore")


def describe(error: BaseException) -> tuple[str, str]:
    """Returns the path of the class and the traceback, in which a long message does not displace the frames."""
    parts = [_shorten(part, TRACEBACK_BYTES // 3) for part in traceback.format_exception(error)]
    return f"{type(error).__module__}.{type(error).__qualname__}", _shorten("".join(parts), TRACEBACK_BYTES)


def failure(path: str, trace: str) -> Permanent:
    return Permanent(f"{path}\n{trace}")


def load_failure(stored: Any) -> tuple[str, str]:
    """A task that did not raise an exception, such as a cancelled one, has the class coordd.TaskFailed."""
    error = stored["error"] or ""
    if stored["dead_reason"] == "permanent" and (found := re.fullmatch(r"Permanent: (\S+\.\S+)\s(.*)", error, re.DOTALL)):
        return found[1], found[2]
    causes = f"the task is {stored['state']}", stored["cancel_reason"] or stored["dead_reason"], error
    return "coordd.TaskFailed", ": ".join(filter(None, causes))
