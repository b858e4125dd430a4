"""The conformance driver of coordd.aio.Client. Each command runs in a task."""

import asyncio
import json
import sys
from contextlib import AsyncExitStack

import coordd
import python_common as common
from python_common import emit

clients, scopes = {}, {}


class Scope:
    def __init__(self, id):
        self.id, self.grant, self.task = id, None, None
        self.stop, self.finish = asyncio.Event(), asyncio.Event()

    async def hold(self, grant):
        """Reports the signals of a grant until the suite ends the work. The stop signal is the cancellation."""
        self.grant = grant
        asked = asyncio.create_task(grant.yield_requested.wait())
        asked.add_done_callback(lambda _: asked.cancelled() or emit(self.id, "yield"))
        try:
            await self.finish.wait()
        except asyncio.CancelledError:
            if grant.lost.is_set():
                emit(self.id, "lost")
            raise
        finally:
            asked.cancel()

    async def granted(self, grant):
        common.emit_granted(self.id, grant)
        await self.hold(grant)

    async def handle(self, task):
        emit(self.id, "task", task=task.id, attempt=task.attempt, token=task.token)
        if "progress" in task.payload:
            await task.progress(task.payload["progress"])
        if task.payload["do"] == "hold":
            await self.hold(task)
        return common.end_attempt(task.payload)


async def perform(scope, do, client=None, target=None, **options):
    c, other = clients.get(client), scopes.get(target)
    if "fence" in options:
        options["fence"] = scopes[options["fence"]].grant
    match do:
        case "client":
            clients[scope.id] = coordd.aio.Client(**options)
        case "close":
            await clients.pop(client).close()
        case "lock":
            async with c.lock(options.pop("names", None) or options.pop("name"), **options) as held:
                await scope.granted(held)
        case "lock_many":
            async with AsyncExitStack() as stack:
                for number in range(options["count"]):
                    await stack.enter_async_context(c.lock(f"{options['prefix']}{number}", ttl=options["ttl"]))
                emit(scope.id, "granted")
                await scope.finish.wait()
        case "lead":
            await c.lead(options.pop("name"), scope.granted, **options)
        case "member":
            async with c.member(options.pop("group"), options.pop("member"), **common.member_options(options)) as me:
                await scope.granted(me)
        case "work":
            await c.work(handler=scope.handle, stop=scope.stop, **options)
        case "watch":
            async for batch in c.watch(**options):
                common.emit_batch(scope.id, batch)
        case "finish":
            other.finish.set()
        case "cancel":
            other.task.cancel()
        case "stop":
            other.stop.set()
        case "check":
            other.grant.check()
        case "data":
            return other.grant.data
        case "spin":
            common.spin(scope.id, other.grant, options["file"])
        case "upgrade" | "downgrade" | "proclaim":
            await getattr(other.grant, do)(**options)
            return other.grant.token
        case "get":
            return common.entry_result(await c.get(**options))
        case "entries":
            return [entry.key for entry in await c.entries(**options)]
        case "put" | "delete" | "enqueue" | "txn" | "call":
            return await getattr(c, do)(**common.txn_options(options))
        case _:
            raise NotImplementedError(do)


async def run(scope, command):
    try:
        emit(scope.id, "done", result=await perform(scope, **command))
    except asyncio.CancelledError:
        emit(scope.id, "error", kind="cancelled")
    except Exception as error:
        common.emit_error(scope.id, error)


async def main():
    reader = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        command = json.loads(line)
        scope = scopes[id] = Scope(id := command.pop("id"))
        scope.task = asyncio.create_task(run(scope, command))


asyncio.run(main())
