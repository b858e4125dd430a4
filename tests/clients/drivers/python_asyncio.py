"""The conformance driver of coordd.aio.Client. Each command runs in a task."""

import asyncio
import json
import sys
from contextlib import AsyncExitStack, suppress

import coordd
import python_common as common
from python_common import emit

clients, app_clients, settings, scopes = {}, {}, {}, {}


class Scope:
    def __init__(self, id):
        self.id, self.grant, self.task, self.leads = id, None, None, False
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

    async def hang(self):
        while not self.finish.is_set():
            with suppress(asyncio.CancelledError):
                await self.finish.wait()

    async def linger(self, grant):
        self.grant = grant
        common.emit_granted(self.id, grant)
        finished = asyncio.run_coroutine_threadsafe(self.finish.wait(), asyncio.get_running_loop())
        await coordd.aio.to_thread(finished.result)

    async def fail(self, grant):
        await self.granted(grant)
        raise RuntimeError("failed on purpose")

    def work(self, options, default):
        if "deferred" in options:
            return common.deferred(self, options.pop("deferred"))
        return self.linger if options.pop("linger", False) else default

    async def handle(self, task):
        self.grant = task
        emit(self.id, "task", task=task.id, attempt=task.attempt, token=task.token)
        if "progress" in task.payload:
            await task.progress(task.payload["progress"])
        if task.payload["do"] == "hold":
            await self.hold(task)
        if task.payload["do"] == "hang":
            await self.hang()
        return common.end_attempt(task)


async def perform(scope, do, client=None, target=None, **options):
    c, other = clients.get(client), scopes.get(target)
    common.resolve_grants(options, scopes)
    match do:
        case "client":
            clients[scope.id] = coordd.aio.Client(**options)
            settings[scope.id] = options
            app_clients[scope.id] = coordd.Client(**options)
        case "close":
            await c.close()
            app_clients[client].close()
        case "lock" if "deferred" in options:
            work = common.deferred(scope, options.pop("deferred"))
            await common.consume(c.lock(options.pop("name"), **options)(work)())
        case "lock":
            work = scope.work(options, scope.granted)
            async with c.lock(options.pop("names", None) or options.pop("name"), **options) as held:
                await work(held)
        case "lock_many":
            async with AsyncExitStack() as stack:
                for number in range(options["count"]):
                    await stack.enter_async_context(c.lock(f"{options['prefix']}{number}", ttl=options["ttl"]))
                emit(scope.id, "granted")
                await scope.finish.wait()
        case "lead":
            scope.leads = True
            await c.lead(options.pop("name"), scope.work(options, scope.granted), **options)
        case "once":
            work = scope.fail if options.pop("fail", False) else scope.work(options, scope.granted)
            return await c.once(options.pop("name"), work, **options)
        case "member":
            work = scope.fail if options.pop("fail", False) else scope.work(options, scope.granted)
            async with c.member(options.pop("group"), options.pop("member"), **common.member_options(options)) as me:
                await work(me)
        case "discover":
            with await c.discover(**options) as scope.found:
                emit(scope.id, "granted")
                await scope.finish.wait()
        case "members":
            return other.found.members
        case "pick":
            return common.picks(other.found, options["count"])
        case "work":
            await c.work(handler=scope.work(options, scope.handle), stop=scope.stop, **options)
        case "session":
            work = scope.work(options, scope.granted)
            async with c.session(**options) as session:
                await work(session)
        case "serve":
            with common.serving(scope.id, settings[client], options.pop("tasks"), asynchronous=True) as app:
                await app.awork(stop=scope.stop, **options)
        case "submit":
            task = common.named(app_clients[client], options)
            calls = [common.parse_values(**each) for each in options["arguments"]]
            if len(calls) == 1:
                return [(await task.aenqueue(*calls[0])).id]
            return [job.id for job in await task.app.aenqueue_many(task.prepare(*each) for each in calls)]
        case "job":
            task = common.named(app_clients[client], options)
            return common.format_job(await task.aenqueue(*common.parse_values(**options["arguments"])))
        case "changes":
            task = common.named(app_clients[client], options)
            jobs = await asyncio.gather(*(task.aenqueue(*common.parse_values(**each)) for each in options["arguments"]))
            return [job.id for job in jobs]
        case "status":
            return common.format_status(await common.named(app_clients[client], options).job(options["task"]).astatus())
        case "cancel_job":
            return await common.named(app_clients[client], options).job(options["task"]).acancel(reason=options["reason"])
        case "result":
            return common.format_values(await common.named(app_clients[client], options).job(options["task"]).aresult())
        case "schedule":
            common.schedule(app_clients[client], options)
        case "burst" if "group" in options:
            calls = [c.enqueue(options["queue"], number, group=options["group"]) for number in range(options["count"])]
            return len(set(await asyncio.gather(*calls)))
        case "burst":
            calls = [c.enqueue(options["queue"], options.get("payload")) for _ in range(options["count"])]
            return len(set(await asyncio.gather(*calls)))
        case "occupy":
            busy = [asyncio.get_running_loop().run_in_executor(None, open, options["file"]) for _ in range(64)]
            emit(scope.id, "occupied")
            await asyncio.wait(busy)
        case "saturate":
            common.saturate(scope.id, options["file"])
        case "suspend":
            common.suspend(options["seconds"])
        case "watch":
            async for batch in c.watch(**options):
                common.emit_batch(scope.id, batch)
        case "finish":
            other.finish.set()
        case "cancel":
            other.task.cancel()
        case "stop" if other.leads:
            other.task.cancel()
        case "stop":
            other.stop.set()
        case "check":
            other.grant.check()
        case "data":
            return other.grant.data
        case "spin":
            common.spin(scope.id, other.grant, options["file"])
        case "upgrade" | "downgrade" | "proclaim" | "drain":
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
    reader = asyncio.StreamReader(limit=2**24)
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(reader), sys.stdin)
    async for line in reader:
        command = json.loads(line)
        scope = scopes[id] = Scope(id := command.pop("id"))
        scope.task = asyncio.create_task(run(scope, command))


asyncio.run(main())
