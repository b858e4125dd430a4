"""The benchmark's client for the asyncio Python library.

Its modes are:
    locks PAIRS                  For each input line, `raw` or `library`, lock and release PAIRS times, and print an empty line.
    crowd CALLERS MILLISECONDS   For each input line, `writes` or `locks`, run the callers, and print the number of operations.
    work COUNT                   Process the queue `bench`, and print an empty line after every COUNT tasks.
    hold COUNT TTL               Acquire COUNT locks, print an empty line, and hold them until the input ends.
"""

import asyncio
import contextlib
import itertools
import json
import os
import re
import sys
import time

import coordd

ADDRESS = os.environ["COORDD_ENDPOINTS"].removeprefix("http://")


async def locks(client, pairs):
    reader, writer = await asyncio.open_connection(*ADDRESS.split(":"))

    async def post(path):
        writer.write(f"POST {path} HTTP/1.1\r\nHost: {ADDRESS}\r\nContent-Length: 0\r\n\r\n".encode())
        head = await reader.readuntil(b"\r\n\r\n")
        assert head.startswith(b"HTTP/1.1 20")
        return json.loads(await reader.readexactly(int(re.search(rb"(?i)content-length: (\d+)", head)[1])))

    async def raw():
        token = (await post("/v1/locks/bench/acquire?ttl=15s"))["token"]
        await post(f"/v1/locks/bench/release?token={token}")

    async def library():
        async with client.lock("bench", ttl=15):
            pass

    for line in sys.stdin:  # This blocks the event loop only while nothing is held.
        pair = raw if line == "raw\n" else library
        for _ in range(pairs):
            await pair()
        print(flush=True)


async def crowd(client, callers, milliseconds):
    async def caller(name, writes, end):
        count = 0
        while time.monotonic() < end:
            if writes:
                await client.put(name, "x" * 100)
            else:
                async with client.lock(name, ttl=15):
                    pass
            count += 1
        return count

    for line in sys.stdin:
        end = time.monotonic() + milliseconds / 1000
        counts = await asyncio.gather(*(caller(f"bench-{number}", line == "writes\n", end) for number in range(callers)))
        print(sum(counts), flush=True)


async def work(client, tasks_per_line):
    handled = itertools.count(1)

    async def handle(_):
        if next(handled) % tasks_per_line == 0:
            print(flush=True)

    await client.work("bench", handle, concurrency=16)


async def hold(client, count, ttl):
    async with contextlib.AsyncExitStack() as stack:
        for number in range(count):
            await stack.enter_async_context(client.lock(f"{os.getpid()}-{number}", ttl=ttl))
        print(flush=True)
        end_of_input = asyncio.Event()
        asyncio.get_running_loop().add_reader(sys.stdin, end_of_input.set)
        await end_of_input.wait()


async def main():
    mode = {"locks": locks, "crowd": crowd, "work": work, "hold": hold}[sys.argv[1]]
    async with coordd.aio.Client() as client:
        await mode(client, *map(int, sys.argv[2:]))


asyncio.run(main())
