"""The conformance driver of coordd.Client. Each command runs in a thread."""

import asyncio
import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import coordd
import python_common as common
from python_common import emit

clients, settings, scopes = {}, {}, {}


class Scope:
    def __init__(self, id):
        self.id, self.grant = id, None
        self.stop, self.finish = threading.Event(), threading.Event()

    def hold(self, grant):
        """Reports the signals of a grant until the suite ends the work."""
        self.grant, yielded = grant, False
        while not self.finish.is_set():
            if grant.lost.wait(0.02):
                emit(self.id, "lost")
                return
            if grant.yield_requested.is_set() and not yielded:
                yielded = True
                emit(self.id, "yield")

    def granted(self, grant):
        self.grant = grant
        common.emit_granted(self.id, grant)
        self.hold(grant)

    def linger(self, grant):
        self.grant = grant
        common.emit_granted(self.id, grant)
        self.finish.wait()

    def fail(self, grant):
        self.granted(grant)
        raise RuntimeError("failed on purpose")

    def work(self, options, default):
        if "deferred" in options:
            return common.deferred(self, options.pop("deferred"))
        return self.linger if options.pop("linger", False) else default

    def handle(self, task):
        self.grant = task
        emit(self.id, "task", task=task.id, attempt=task.attempt, token=task.token)
        if "progress" in task.payload:
            task.progress(task.payload["progress"])
        if task.payload["do"] == "hold":
            self.hold(task)
        if task.payload["do"] == "hang":
            self.finish.wait()
        return common.end_attempt(task)


def burst(c: coordd.Client, queue: str, count: int, payload: object = None) -> int:
    def enqueue(_: int) -> str:
        started.wait()
        return c.enqueue(queue, payload)

    started = threading.Barrier(count)
    with ThreadPoolExecutor(count) as pool:
        return len(set(pool.map(enqueue, range(count))))


def perform(scope, do, client=None, target=None, **options):
    c, other = clients.get(client), scopes.get(target)
    common.resolve_grants(options, scopes)
    match do:
        case "client":
            clients[scope.id] = coordd.Client(**options)
            settings[scope.id] = options
        case "close":
            c.close()
        case "lock" if "deferred" in options:
            work = common.deferred(scope, options.pop("deferred"))
            asyncio.run(common.consume(c.lock(options.pop("name"), **options)(work)()))
        case "lock":
            work = scope.work(options, scope.granted)
            with c.lock(options.pop("names", None) or options.pop("name"), stop=scope.stop, **options) as held:
                work(held)
        case "lock_many":
            with ExitStack() as stack:
                for number in range(options["count"]):
                    stack.enter_context(c.lock(f"{options['prefix']}{number}", ttl=options["ttl"],
                                               on_lost=lambda _: emit(scope.id, "lost")))
                emit(scope.id, "granted")
                scope.finish.wait()
        case "lead":
            c.lead(options.pop("name"), scope.work(options, scope.granted), stop=scope.stop, **options)
        case "once":
            work = scope.fail if options.pop("fail", False) else scope.work(options, scope.granted)
            return c.once(options.pop("name"), work, stop=scope.stop, **options)
        case "member":
            work = scope.fail if options.pop("fail", False) else scope.work(options, scope.granted)
            with c.member(options.pop("group"), options.pop("member"), **common.member_options(options)) as me:
                work(me)
        case "discover":
            with c.discover(**options) as scope.found:
                emit(scope.id, "granted")
                scope.finish.wait()
        case "members":
            return other.found.members
        case "pick":
            return common.picks(other.found, options["count"])
        case "work":
            c.work(handler=scope.work(options, scope.handle), stop=scope.stop, **options)
        case "session":
            work = scope.work(options, scope.granted)
            with c.session(**options) as session:
                work(session)
        case "serve":
            with common.serving(scope.id, settings[client], options.pop("tasks"), asynchronous=False) as app:
                app.work(stop=scope.stop, **options)
        case "submit":
            task = common.named(c, options)
            calls = [common.parse_values(**each) for each in options["arguments"]]
            if len(calls) == 1:
                return [task.enqueue(*calls[0]).id]
            return [job.id for job in task.app.enqueue_many(task.prepare(*each) for each in calls)]
        case "job":
            return common.format_job(common.named(c, options).enqueue(*common.parse_values(**options["arguments"])))
        case "changes":
            return [common.named(c, options).enqueue(*common.parse_values(**each)).id for each in options["arguments"]]
        case "status":
            return common.format_status(common.named(c, options).job(options["task"]).status())
        case "cancel_job":
            return common.named(c, options).job(options["task"]).cancel(reason=options["reason"])
        case "result":
            return common.format_values(common.named(c, options).job(options["task"]).result())
        case "schedule":
            common.schedule(c, options)
        case "burst" if "group" in options:
            return len({c.enqueue(options["queue"], number, group=options["group"]) for number in range(options["count"])})
        case "burst":
            return burst(c, **options)
        case "occupy":
            emit(scope.id, "occupied")
        case "saturate":
            common.saturate(scope.id, options["file"])
        case "suspend":
            common.suspend(options["seconds"])
        case "watch":
            for batch in c.watch(stop=scope.stop, **options):
                common.emit_batch(scope.id, batch)
        case "finish":
            other.finish.set()
        case "cancel" | "stop":
            other.stop.set()
        case "check":
            other.grant.check()
        case "data":
            return other.grant.data
        case "spin":
            common.spin(scope.id, other.grant, options["file"])
        case "upgrade" | "downgrade" | "proclaim" | "drain":
            getattr(other.grant, do)(**options)
            return other.grant.token
        case "get":
            return common.entry_result(c.get(**options))
        case "entries":
            return [entry.key for entry in c.entries(**options)]
        case "put" | "delete" | "enqueue" | "txn" | "call":
            return getattr(c, do)(**common.txn_options(options))
        case _:
            raise NotImplementedError(do)


def run(scope, command):
    try:
        emit(scope.id, "done", result=perform(scope, **command))
    except Exception as error:
        common.emit_error(scope.id, error)


for line in sys.stdin:
    command = json.loads(line)
    scope = scopes[id] = Scope(id := command.pop("id"))
    threading.Thread(target=run, args=(scope, command), daemon=True).start()
