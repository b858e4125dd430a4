"""Replaces the values that differ from run to run, so that recording the examples again gives the same file."""

import json
import re
from datetime import datetime, timedelta, timezone

NOW = datetime(2026, 6, 1, 9, 30, tzinfo=timezone.utc)
STEP = timedelta(minutes=10)  # The scenarios use multiples of this duration.
FIRST_INDEX = 1_020_000_000_041
FIRST_TASK = 16_320_000_000_001
ZXIDS_PER_INDEX = 256
LEASE_SHIFT = 20  # A lease ID is the index of its log entry, followed by this many bits.
INDEXES = {"token", "leader_token", "only_token", "revision", "create_revision", "first_revision",
           "since", "ended", "commit_index", "match_index", "change_index"}
GROUP_INDEXES = {"version", "number"}
MEASURED = {"waited_ms", "oldest_ready_ms", "oldest_claimed_ms", "wait_ms", "wait_max_ms", "run_ms", "run_max_ms", "up_ms",
            "uptime_ms", "turn_age_ms", "silent_ms", "elapsed_ms", "lag", "scrub_age_ms"}
STATS = {"passed_ms": 60000, "count": 120, "rate": 2.0, "min_us": 400, "mean_us": 1000, "p50_us": 900,
         "p95_us": 1800, "p99_us": 2500, "max_us": 4100, "age_ms": 0, "requests": 120, "errors": 0,
         "state_bytes": 1048576, "free_bytes": 50000000000, "waits": 0, "bytes_in": 9600, "bytes_out": 21000, "cost_us": 120000}
MEMBER = {"request_rate": 120, "busiest_client": "10.0.1.7", "busiest_client_rate": 80, "disk_free_bytes": 50000000000,
          "data_bytes": 68157440}
TIME = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z")
TASK = re.compile(r"\b\d{14,15}\b")
LEASE = re.compile(r"L[0-9a-f]{6,}")


def mapped(node, change, key=None):
    """Applies change(key, value) to every value that is not an object or an array."""
    if isinstance(node, dict):
        return {name: mapped(child, change, name) for name, child in node.items()}
    return [mapped(child, change, key) for child in node] if isinstance(node, list) else change(key, node)


def without_incidental_numbers(example):
    """IDs, log indexes and the numbers in a response depend on the scenarios that ran before."""
    def without_id(key, value):
        is_id = isinstance(value, str) and (value.isdigit() or LEASE.fullmatch(value))
        return type(value) if is_id or key in INDEXES else value

    def without_number(_, value):
        return type(value) if type(value) in (int, float) else value

    masked = mapped(example, without_id)
    return masked | {"response": mapped(masked.get("response"), without_number)}


def fixed_time(text):
    if text.endswith(":00:00.000Z"):  # The next run of an annual schedule.
        return f"{NOW.year + 1}{text[4:]}"
    steps = round((datetime.fromisoformat(text) - datetime.now(timezone.utc)) / STEP)
    return (NOW + steps * STEP).strftime("%Y-%m-%dT%H:%M:%S.000Z")


def fixed_string(key, text, example):
    if TIME.fullmatch(text):
        return fixed_time(text)
    if key == "peer":
        return f"10.0.0.{example['peers'].setdefault(text, len(example['peers']) + 1)}:7401"
    if key == "token":  # the secret of an access token
        return "EXAMPLE-SECRET"
    if re.fullmatch(r"[0-9a-f]{16}|[0-9a-f]{32}", text):
        number = example["ids"].setdefault(text, len(example["ids"]) + 1)
        return (f"5f3a9c1e7b2d40{number:02x}" * 2)[:len(text)]
    return TASK.sub(lambda found: str(FIRST_TASK + example["tasks"].index(found[0])), text)


def index_in(operation, key, value):
    """Returns the log index from which the value is derived, or None."""
    if isinstance(value, str) and LEASE.fullmatch(value):
        return int(value[1:], 16) >> LEASE_SHIFT
    named = key in INDEXES or (operation.startswith("group.") and key in GROUP_INDEXES)
    named |= operation.startswith("znode.") and key in ("id", "import_id")
    return value if named and type(value) is int and value > 2 else None  # Smaller numbers are counts or shards.


def normalized_event(operation, text):
    head, _, data = text.partition("data: ")
    event = normalized(operation, {"response": json.loads(data)})["response"]
    return re.sub(r"id: \d+", f"id: {event['revision']}", head) + f"data: {json.dumps(event, separators=(',', ':'))}\n"


def normalized_page(operation, example):
    """The revision of a list also counts unrelated entries, such as the expiry of an earlier example's lease."""
    response = example["response"]
    items = normalized(operation, example | {"response": response | {"revision": None}})
    indexes = [FIRST_INDEX]
    mapped(items, lambda key, value: indexes.append(index_in(operation, key, value) or 0))
    cursor = str(FIRST_INDEX) if (response["cursor"] or "").isdigit() else response["cursor"]
    return items | {"response": items["response"] | {"cursor": cursor, "revision": max(indexes)}}


def normalized(operation, example):
    """Log indexes are renumbered within the example, in a way that keeps their order."""
    response = example.get("response")
    if isinstance(response, str) and "data: {" in response:
        since = {"since": FIRST_INDEX - 1} if "since" in example.get("parameters", {}) else {}
        return example | {"parameters": example["parameters"] | since, "response": normalized_event(operation, response)}
    if operation == "node.stats":
        windows = {name: response[name] | {"operations": response["hour"]["operations"][:1]} for name in ("minute", "hour")}
        return example | {"response": mapped(response | windows | {"series": response["series"][:1]}, STATS.get)}
    if operation == "node.capacity":
        sizes = {"used": 0, "limit": 2 ** 27, "guaranteed": 2 ** 26, "maximum": 2 ** 27,
                 "used_bytes": 2 ** 20, "ceiling_bytes": 3 * 2 ** 28, "memory_bytes": 2 ** 30}
        return example | {"response": mapped(response | {"resources": response["resources"][:1]}, sizes.get)}
    if operation == "node.clients":
        return example | {"response": mapped(response, (STATS | {"operation": "kv.put"}).get)}
    if operation == "node.slow_requests":
        return example | {"response": response | {"requests": []}}
    if isinstance(response, dict) and "cursor" in response and response.get("revision"):
        return normalized_page(operation, example)
    indexes, seen = set(), {"peers": {}, "ids": {}, "tasks": []}
    mapped(example, lambda _, value: isinstance(value, str) and seen["tasks"].extend(TASK.findall(value)))
    seen["tasks"] = sorted(set(seen["tasks"]))
    mapped(example, lambda key, value: indexes.add(index_in(operation, key, value)))
    renumbered = {index: FIRST_INDEX + rank for rank, index in enumerate(sorted(indexes - {None}))}

    def fixed(key, value):
        if key in MEMBER and not operation.startswith("znode."):
            return MEMBER[key]
        if (index := index_in(operation, key, value)) is not None:
            return f"L{renumbered[index] << LEASE_SHIFT:x}" if isinstance(value, str) else renumbered[index]
        if isinstance(value, str):
            return fixed_string(key, value, seen)
        if key == "zxid" and value > FIRST_INDEX:
            return FIRST_INDEX * ZXIDS_PER_INDEX
        if key in ("clock_ahead_ms", "clock_behind_ms"):
            return None
        if key in MEASURED and value is not None:
            return 0
        if key in ("expires_in_ms", "full_in_ms") and value:
            unit = 600000 if value > 60000 else 10000
            return -(-value // unit) * unit
        return value

    return mapped(example, fixed)
