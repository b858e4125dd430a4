"""Processes tasks with either client of coordd, or with bare Redis. README.md describes the arguments and the input."""

import asyncio
import queue
import random
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import coordd
import redis.asyncio

CONCURRENCY, SIZES = 16, {"small": 100, "large": 20_000}


def stamp() -> str:
    """The payload of an independent arrival is the time of its call."""
    return f"{time.monotonic():0{SIZES['small']}f}"


def age_ms(payload: str) -> float:
    return (time.monotonic() - float(payload)) * 1000


def pauses(count: int, per_second: int) -> Iterator[float]:
    """Yields the time until each arrival is due."""
    due = time.monotonic()
    for _ in range(count):
        due += random.expovariate(per_second)
        yield max(due - time.monotonic(), 0)


class Threads:
    def __init__(self, address: str, ca: str, secret: str) -> None:
        self.client, self.queue = coordd.Client(f"https://{address}", ca=ca, token=secret), "bench-threads"
        self.handled: queue.SimpleQueue[str] = queue.SimpleQueue()
        self.callers = ThreadPoolExecutor(64)
        threading.Thread(target=self.work, daemon=True).start()

    def work(self) -> None:
        self.client.work(self.queue, lambda task: self.handled.put(task.payload), concurrency=CONCURRENCY)

    async def closed_loop(self, callers: int, payload: str, end: float) -> int:
        def caller(_: int) -> int:
            count = 0
            while not count or time.monotonic() < end:
                self.client.enqueue(self.queue, payload)
                self.handled.get()
                count += 1
            return count

        return sum(self.callers.map(caller, range(callers)))

    async def arrivals(self, count: int, per_second: int) -> list[float]:
        latencies = self.callers.submit(lambda: [age_ms(self.handled.get()) for _ in range(count)])
        for pause in pauses(count, per_second):
            time.sleep(pause)
            self.callers.submit(self.client.enqueue, self.queue, stamp())
        return latencies.result()


class Asyncio:
    def __init__(self) -> None:
        self.queue, self.handled = "bench-asyncio", asyncio.Queue[str]()

    async def enqueue(self, payload: str, caller: int) -> None:
        raise NotImplementedError

    async def closed_loop(self, callers: int, payload: str, end: float) -> int:
        async def caller(number: int) -> int:
            count = 0
            while not count or time.monotonic() < end:
                await self.enqueue(payload, number)
                await self.handled.get()
                count += 1
            return count

        return sum(await asyncio.gather(*map(caller, range(callers))))

    async def arrivals(self, count: int, per_second: int) -> list[float]:
        async def collect() -> list[float]:
            return [age_ms(await self.handled.get()) for _ in range(count)]

        async with asyncio.TaskGroup() as group:
            latencies = group.create_task(collect())
            for pause in pauses(count, per_second):
                await asyncio.sleep(pause)
                group.create_task(self.enqueue(stamp(), 0))
        return latencies.result()


class Coordd(Asyncio):
    def __init__(self, address: str, ca: str, secret: str) -> None:
        super().__init__()
        self.client = coordd.aio.Client(f"https://{address}", ca=ca, token=secret)
        self.worker = asyncio.create_task(self.client.work(self.queue, self.handle, concurrency=CONCURRENCY))

    async def handle(self, task: coordd.aio.Task) -> None:
        self.handled.put_nowait(task.payload)

    async def enqueue(self, payload: str, caller: int) -> None:
        await self.client.enqueue(self.queue, payload)


class Redis(Asyncio):
    def __init__(self, address: str, ca: str, secret: str) -> None:
        super().__init__()
        self.client = redis.asyncio.from_url(f"rediss://{address}", ssl_ca_certs=ca, username="bench", password=secret)

    async def enqueue(self, payload: str, caller: int) -> None:
        own = f"{self.queue}-{caller}"
        await self.client.lpush(self.queue, payload)
        await self.client.lrem(own, 1, await self.client.lmove(self.queue, own, "RIGHT", "LEFT"))
        self.handled.put_nowait(payload)


async def main() -> None:
    systems: dict[str, type[Coordd | Threads | Redis]] = {"Coordd": Coordd, "Threads": Threads, "Redis": Redis}
    system = systems[sys.argv[1]](*sys.argv[2:])
    while line := await asyncio.to_thread(sys.stdin.readline):
        work, callers, _, seconds = line.split()
        start, latencies = time.monotonic(), []
        if work == "arrivals":
            count = max(int(int(callers) * float(seconds)), 1)
            latencies = await system.arrivals(count, int(callers))
        else:
            count = await system.closed_loop(int(callers), "0123456789" * (SIZES[work] // 10), start + float(seconds))
        print(count / (time.monotonic() - start), *latencies, flush=True)


asyncio.run(main())
