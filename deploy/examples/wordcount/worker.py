#!/usr/bin/env python3
"""A worker for the word count that uses the Python client library. worker.sh describes the tasks.

    worker.py [NAME]        COORDD is one URL, or several that are separated by spaces.
"""

import itertools
import os
import re
import sys
from collections import Counter
from typing import Any

import coordd

QUEUE = "wordcount"


def part_of(word: str, parts: int) -> int:
    value = 0
    for letter in word:
        value = (value * 31 + ord(letter) - ord("a") + 1) % 65521
    return value % parts


def text_of(counts: Counter[str]) -> str:
    return " ".join(f"{word} {number}" for word, number in sorted(counts.items()))


def map_words(payload: dict[str, Any]) -> dict[str, str]:
    parts: list[Counter[str]] = [Counter() for _ in range(payload["parts"])]
    with open(payload["map"], "rb") as file:
        for line in itertools.islice(file, payload["from"] - 1, payload["to"]):
            for word in map(bytes.decode, re.findall(b"[a-z]+", line.lower())):
                parts[part_of(word, len(parts))][word] += 1
    return {f"p{number}": text_of(part) for number, part in enumerate(parts)}


def reduce_words(client: coordd.Client, task: coordd.Task) -> None:
    part = task.payload["reduce"]
    counts: Counter[str] = Counter()
    for source in task.data["inputs"]:
        if source["result"] is None:  # The result did not fit into the claim response.
            source = client.call("queue.get_task", {"queue": QUEUE, "id": source["id"]})
        fields = iter(source["result"][f"p{part}"].split())
        for word, number in zip(fields, fields):
            counts[word] += int(number)
    # The sum is stored only if this worker still holds the task. The library then repeats the completion, which is harmless.
    client.txn(then=[{"op": "kv.put", "key": f"wordcount/{task.payload['job']}/{part}", "value": text_of(counts)},
                     {"op": "queue.complete", "queue": QUEUE, "id": task.id, "token": task.token}])


def main() -> None:
    def handle(task: coordd.Task) -> dict[str, str] | None:
        try:
            if "map" in task.payload:
                return map_words(task.payload)
            reduce_words(client, task)
            return None
        except (OSError, coordd.Refused) as error:  # If the claim was lost, coordd ignores this failure.
            raise coordd.Permanent(str(error)) from error

    with coordd.Client(os.environ.get("COORDD", "").split() or None) as client:
        client.work(QUEUE, handle, worker=sys.argv[1] if len(sys.argv) > 1 else f"py-{os.getpid()}")


if __name__ == "__main__":
    main()
