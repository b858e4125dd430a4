"""The benchmark's client for the blocking Python library. client_asyncio.py describes the modes."""

import contextlib
import http.client
import itertools
import json
import os
import sys

import coordd

client = coordd.Client()
connection = http.client.HTTPConnection(os.environ["COORDD_ENDPOINTS"].removeprefix("http://"))


def post(path):
    connection.request("POST", path)
    response = connection.getresponse()
    assert response.status < 300
    return json.loads(response.read())


def raw():
    token = post("/v1/locks/bench/acquire?ttl=15s")["token"]
    post(f"/v1/locks/bench/release?token={token}")


def library():
    with client.lock("bench", ttl=15):
        pass


def locks(pairs):
    for line in sys.stdin:
        pair = raw if line == "raw\n" else library
        for _ in range(pairs):
            pair()
        print(flush=True)


def work(tasks_per_line):
    handled = itertools.count(1)

    def handle(_):
        if next(handled) % tasks_per_line == 0:
            print(flush=True)

    client.work("bench", handle, concurrency=16)


def hold(count, ttl):
    with contextlib.ExitStack() as stack:
        for number in range(count):
            stack.enter_context(client.lock(f"{os.getpid()}-{number}", ttl=ttl))
        print(flush=True)
        sys.stdin.read()


{"locks": locks, "work": work, "hold": hold}[sys.argv[1]](*map(int, sys.argv[2:]))
