"""Processes tasks with the asyncio library of coordd or Redis. README.md describes the arguments and the input."""

import asyncio
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager

import coordd
import redis.asyncio

QUEUE, VALUE, WORKER_CONCURRENCY = "bench-python", "0123456789" * 10, 16
Work = Callable[[str], Awaitable[None]]


@asynccontextmanager
async def open_coordd(address: str, ca: str, secret: str) -> AsyncIterator[Work]:
    handled = asyncio.Semaphore(0)

    async def handle(_: object) -> None:
        handled.release()

    async def work(_: str) -> None:
        await client.enqueue(QUEUE, VALUE)
        await handled.acquire()

    async with coordd.aio.Client(f"https://{address}", ca=ca, token=secret) as client, asyncio.TaskGroup() as group:
        worker = group.create_task(client.work(QUEUE, handle, concurrency=WORKER_CONCURRENCY))
        yield work
        worker.cancel()


@asynccontextmanager
async def open_redis(address: str, ca: str, secret: str) -> AsyncIterator[Work]:
    async def work(name: str) -> None:
        await client.lpush(QUEUE, VALUE)
        await client.lrem(name, 1, await client.lmove(QUEUE, name, "RIGHT", "LEFT"))

    async with redis.asyncio.from_url(f"rediss://{address}", ssl_ca_certs=ca, username="bench", password=secret) as client:
        yield work


async def rate(work: Work, callers: int, seconds: float) -> float:
    async def caller(name: str) -> int:
        count = 0
        while not count or time.monotonic() - start < seconds:
            await work(name)
            count += 1
        return count

    start = time.monotonic()
    counts = await asyncio.gather(*(caller(f"bench-{number}") for number in range(callers)))
    return sum(counts) / (time.monotonic() - start)


async def main() -> None:
    async with {"Coordd": open_coordd, "Redis": open_redis}[sys.argv[1]](*sys.argv[2:]) as work:
        while line := await asyncio.to_thread(sys.stdin.readline):
            _, callers, _, seconds = line.split()
            print(await rate(work, int(callers), float(seconds)), flush=True)


asyncio.run(main())
