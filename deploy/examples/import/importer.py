"""Imports the rows of a CSV file into SQLite, with one task for each row. See README.md."""

import contextlib
import csv
import hashlib
import io
import signal
import sqlite3
import sys
import threading
import time
from pathlib import Path

import coordd

QUEUE = "imports"
BATCH_ROWS = 500


def enqueue(client: coordd.Client, group: str, rows: list[list[str]]) -> None:
    """Each batch is added together with a key that records it, so a repeated command adds only the missing batches."""
    for start in range(0, len(rows), BATCH_ROWS):
        key = f"imports/{group}/{start}"
        tasks = [{"group": group, "payload": {"id": f"{group}/{number}", "row": row}}
                 for number, row in enumerate(rows[start:start + BATCH_ROWS], start + 1)]
        client.txn(if_=[{"op": "kv.compare", "key": key, "exists": False}],
                   then=[{"op": "kv.put", "key": key, "value": ""}, {"op": "queue.enqueue_many", "queue": QUEUE, "tasks": tasks}])


def run(client: coordd.Client, file: Path) -> bool:
    """Returns whether every row has been imported."""
    content = file.read_bytes()
    group = hashlib.sha256(content).hexdigest()[:16]
    rows = list(csv.reader(io.StringIO(content.decode("utf-8-sig"), newline="")))
    client.call("queue.put", {"queue": QUEUE, "group_concurrency": 0, "retain_done": 7 * 86400})
    enqueue(client, group, rows)
    print(f"import {group}", flush=True)
    counts = client.call("queue.get_group", {"queue": QUEUE, "group": group})
    assert counts
    while True:
        print(f"{counts['done']} of {len(rows)} rows done, {counts['dead']} bad, {counts['cancelled']} cancelled", flush=True)
        if counts["length"] + counts["claimed"] == 0:
            return counts["done"] == len(rows)
        time.sleep(0.5)  # This limits the output. The long poll returns None if nothing has changed for a minute.
        since = counts["revision"]
        counts = client.call("queue.get_group", {"queue": QUEUE, "group": group, "since": since, "wait": 60}) or counts


def work(client: coordd.Client, file: str) -> None:
    mutex = threading.Lock()

    def store(task: coordd.Task) -> None:
        row = task.payload["row"]
        if len(row) != 2 or "@" not in row[1]:
            raise coordd.Permanent("expected a name and a mail address")
        with mutex, database:  # The primary key makes a repeated task harmless.
            database.execute("INSERT OR IGNORE INTO people VALUES (?, ?, ?)", (task.payload["id"], *row))

    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    with contextlib.closing(sqlite3.connect(file, check_same_thread=False)) as database:
        database.execute("CREATE TABLE IF NOT EXISTS people (id TEXT PRIMARY KEY, name TEXT, address TEXT)")
        client.work(QUEUE, store, concurrency=16, stop=stop)


def main() -> None:
    with coordd.Client() as client:
        match sys.argv[1:]:
            case ["run", file]:
                sys.exit(0 if run(client, Path(file)) else 1)
            case ["work", file]:
                work(client, file)
            case _:
                sys.exit("usage: importer.py run FILE.csv | work FILE.db")


if __name__ == "__main__":
    main()
