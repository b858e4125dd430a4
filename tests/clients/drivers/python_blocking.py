"""The conformance driver of coordd.Client. Each command runs in a thread."""

import json
import sys
import threading
from contextlib import ExitStack

import coordd
import python_common as common
from python_common import emit

clients, scopes = {}, {}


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

    def handle(self, task):
        emit(self.id, "task", task=task.id, attempt=task.attempt, token=task.token)
        if "progress" in task.payload:
            task.progress(task.payload["progress"])
        if task.payload["do"] == "hold":
            self.hold(task)
        return common.end_attempt(task.payload)


def perform(scope, do, client=None, target=None, **options):
    c, other = clients.get(client), scopes.get(target)
    if "fence" in options:
        options["fence"] = scopes[options["fence"]].grant
    match do:
        case "client":
            clients[scope.id] = coordd.Client(**options)
        case "close":
            clients.pop(client).close()
        case "lock":
            with c.lock(options.pop("names", None) or options.pop("name"), stop=scope.stop, **options) as held:
                scope.granted(held)
        case "lock_many":
            with ExitStack() as stack:
                for number in range(options["count"]):
                    stack.enter_context(c.lock(f"{options['prefix']}{number}", ttl=options["ttl"],
                                               on_lost=lambda _: emit(scope.id, "lost")))
                emit(scope.id, "granted")
                scope.finish.wait()
        case "lead":
            c.lead(options.pop("name"), scope.granted, stop=scope.stop, **options)
        case "member":
            with c.member(options.pop("group"), options.pop("member"), **common.member_options(options)) as me:
                scope.granted(me)
        case "work":
            c.work(handler=scope.handle, stop=scope.stop, **options)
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
        case "upgrade" | "downgrade" | "proclaim":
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
