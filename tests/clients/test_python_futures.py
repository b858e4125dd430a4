"""A Python function that returns a future keeps its grant until that future has ended."""

import asyncio
import itertools
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any

import pytest

from tests.clients.driver import LONG, eventually
from tests.support.node import Node
from tests.support.python_library import coordd

numbers = itertools.count()


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    with Node(tmp_path_factory.mktemp("node")) as running:
        yield running


class Case:
    def __init__(self, url: str, c: Any, pool: ThreadPoolExecutor) -> None:
        self.url, self.c, self.pool, self.name = url, c, pool, f"case-{next(numbers)}"
        self.working, self.finish, self.stop = threading.Event(), threading.Event(), threading.Event()

    def work(self) -> int:
        self.working.set()
        assert self.finish.wait(60)
        return 7

    def submit(self, *_: object) -> Future[int]:
        return self.pool.submit(self.work)

    async def submit_later(self, *_: object) -> Future[int]:
        return self.submit()

    async def create_task(self, *_: object) -> asyncio.Task[int]:
        async def work() -> int:
            return await asyncio.wrap_future(self.submit())

        return asyncio.create_task(work())

    def task_of_another_loop(self, *_: object) -> asyncio.Task[int]:
        async def serve() -> None:
            created.set_result(await self.create_task())
            await asyncio.to_thread(self.stop.wait)

        created: Future[asyncio.Task[int]] = Future()
        self.pool.submit(asyncio.run, serve())
        return created.result()

    def aio(self, use: Callable[[Any], Any]) -> Any:
        async def main() -> Any:
            async with coordd.aio.Client(self.url) as client:
                return await use(client)

        return asyncio.run(main())

    def get(self, kind: str) -> Any:
        return self.c.call(f"{kind}.get", {"name": self.name})

    def is_held(self, kind: str) -> bool:
        """Its requests give the library the opportunity to end the grant too early."""
        for _ in range(3):
            self.c.put(self.name, "")
        state = self.get(kind)
        return bool(state["state"] == "running" if kind == "once" else state["leader" if kind == "election" else "holders"])


@pytest.fixture
def t(node: Node) -> Iterator[Case]:
    url = f"http://127.0.0.1:{node.port}"
    with coordd.Client(url) as c, ThreadPoolExecutor(4) as pool:
        case = Case(url, c, pool)
        yield case
        case.finish.set()
        case.stop.set()


SCOPES: dict[str, Callable[[Case, Any], Any]] = {
    "once": lambda t, work: t.c.once(t.name, work),
    "once-decorator": lambda t, work: called(t.c.once(t.name)(work)),
    "once-aio": lambda t, work: t.aio(lambda c: c.once(t.name, work)),
    "once-aio-decorator": lambda t, work: t.aio(lambda c: c.once(t.name)(work)()),
    "election": lambda t, work: t.c.lead(t.name, lambda term: work(term)),
    "election-aio": lambda t, work: t.aio(lambda c: c.lead(t.name, work)),
    "lock-decorator": lambda t, work: called(t.c.lock(t.name)(work)),
    "lock-aio-decorator": lambda t, work: t.aio(lambda c: c.lock(t.name)(work)()),
}


def called(function: Callable[[], Any]) -> Any:
    return asyncio.run(function()) if asyncio.iscoroutinefunction(function) else function()


@pytest.mark.parametrize("scope, form", [*itertools.product(SCOPES, ["submit", "submit_later", "create_task"]),
                                         ("once", "task_of_another_loop"), ("lock-decorator", "task_of_another_loop")])
def test_the_grant_lasts_until_the_future_has_ended(t: Case, scope: str, form: str) -> None:
    work = getattr(t, form)
    call, kind = t.pool.submit(SCOPES[scope], t, (lambda _: work()) if scope == "once" else work), scope.partition("-")[0]
    eventually(lambda: t.working.is_set() or call.done(), "the work starts")
    assert t.is_held(kind) and not call.done()
    t.finish.set()
    result = call.result(60)
    assert not t.is_held(kind)
    if kind == "lock":
        assert result.result() == 7
    if kind == "once":
        assert result is True and t.get(kind)["state"] == "done"


@pytest.mark.parametrize("scope", ["once", "once-aio"])
def test_a_failed_future_is_a_failed_run(t: Case, scope: str) -> None:
    with pytest.raises(ZeroDivisionError):
        SCOPES[scope](t, lambda _: t.pool.submit(divmod, 1, 0))
    assert t.get("once")["state"] == "open"


@pytest.mark.parametrize("worker", ["blocking", "aio", "app"])
def test_the_result_of_a_future_completes_a_task(t: Case, worker: str) -> None:
    async def work(c: Any) -> None:
        stop = asyncio.Event()
        await asyncio.gather(c.work(t.name, t.submit, stop=stop), set_later(stop))

    async def set_later(stop: asyncio.Event) -> None:
        await asyncio.to_thread(t.stop.wait)
        stop.set()

    app = coordd.App(t.c)
    app.task(name="submit", queue=t.name)(lambda: t.submit())
    id = t.c.enqueue(t.name, {"task": "submit"})
    t.pool.submit({"blocking": lambda: t.c.work(t.name, t.submit, stop=t.stop), "aio": lambda: t.aio(work),
                   "app": lambda: app.work(stop=t.stop)}[worker])
    assert t.working.wait(60)
    t.finish.set()
    assert t.c.result(t.name, id, wait=60) == 7


@pytest.mark.parametrize("is_running", [True, False])
@pytest.mark.parametrize("is_aio", [True, False])
def test_the_next_holder_waits_for_a_future_that_was_stopped(t: Case, is_aio: bool, is_running: bool) -> None:
    """A future that has started cannot be cancelled. One that is cancelled does not show when its work ends."""
    future: Future[None] = Future()
    grants: list[Any] = []

    def work() -> Future[None]:
        grants.append(coordd.current_grant())
        return future

    def hold(c: Any) -> Any:
        return c.lock(t.name, ttl=LONG)(work)()

    if is_running:
        future.set_running_or_notify_cancel()
    call = t.pool.submit(lambda: t.aio(hold) if is_aio else hold(t.c))
    try:
        eventually(lambda: grants, "the work starts")
        t.c.call("lock.break", {"name": t.name})
        with pytest.raises(coordd.Lost):
            t.c.put(t.name, "", fence=grants[0])
        if not is_running:
            assert isinstance(call.exception(60), coordd.Lost) and future.cancelled()
        with pytest.raises(coordd.Held), t.c.lock(t.name, wait=0.1):
            pass
    finally:
        if not future.done():
            future.set_result(None)
    assert isinstance(call.exception(60), coordd.Lost)
    if is_running:
        with t.c.lock(t.name, wait=LONG / 2):
            pass


def test_a_task_of_the_blocked_event_loop_is_rejected_before_it_starts(t: Case) -> None:
    async def main() -> None:
        task = await t.create_task()
        with pytest.raises(TypeError, match="coroutine function"):
            t.c.once(t.name, lambda _: task)
        await asyncio.wait([task])

    t.finish.set()
    asyncio.run(main())
    assert not t.working.is_set() and t.get("once")["state"] == "open"
