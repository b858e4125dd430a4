"""The Python library inside applications: the wheel, its pytest plugin, the README's recipes, tracing and types."""

import re
import shutil
import subprocess
import sys

import pytest

from tests.clients.driver import environment
from tests.clients.drivers.register_python import LIBRARY, README
from tests.support import pip
from tests.support.node import binary

APPLICATION = """
import asyncio, os, subprocess, sys, time, coordd, pytest
app = coordd.App()
c = app.client

@app.task(max_attempts=1)
def act(how: str) -> int:
    if how == "crash":
        os._exit(3)
    time.sleep(3600 * (how == "hang"))
    return os.getpid()

def test_fixture(coordd_node):
    job = act.enqueue("return")
    coordd_node.run_until_empty(app)
    assert job.result(wait=0) == os.getpid()
    lock = c.lock("a", ttl=600)
    held = lock.acquire()
    coordd_node.lose_lock("a")
    assert held.lost.is_set()
    pytest.raises(coordd.Lost, lock.release)

def test_decorator(coordd_node):
    def plain(): return len(c.call("lock.get", {"name": "a"})["holders"])
    def generator(): yield plain()
    async def coroutine(): return plain()
    async def stream(): yield plain()
    async def read(items): return [item async for item in items]
    lock = c.lock("a", ttl=600)
    assert lock(plain)() == asyncio.run(lock(coroutine)()) == asyncio.run(lock(lambda: coroutine())()) == 1
    assert list(lock(generator)()) == asyncio.run(read(lock(stream)())) == [1] and not plain()
    pytest.raises(TypeError, c.work, "q", coroutine)
    pytest.raises(TypeError, c.lead, "e", coroutine)

def test_retry_and_dependency(coordd_node):
    shop, divisors = coordd.App(), [0, 2]
    divide = shop.task(name="divide", queue="a")(lambda: 6 // divisors.pop(0))
    report = shop.task(name="report", queue="b")(lambda id: divide.job(id).result())
    job = divide.enqueue()
    last = report.options(after=[job.id]).enqueue(job.id)
    pytest.raises(ZeroDivisionError, coordd_node.run_until_empty, shop)
    c.call("queue.redrive", {"queue": "a", "state": "scheduled"})
    coordd_node.run_until_empty(shop)
    assert last.result(wait=0) == 3

def test_django_recipe(coordd_node):
    import django.conf, django.core.management, django.db
    django.conf.settings.configure(DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}},
                                   INSTALLED_APPS=["django.contrib.auth", "django.contrib.contenttypes"], SECRET_KEY="test")
    import jobs, accounts
    django.core.management.call_command("migrate")
    with django.db.transaction.atomic():
        accounts.sign_up("rolled back")
        django.db.transaction.set_rollback(True)
    accounts.sign_up("ada")
    assert c.call("queue.get", {"queue": "default"})["ready"] == 1
    coordd_node.run_until_empty(jobs.app)
    assert django.db.connection.connection is None and accounts.User.objects.get().is_active

def test_fastapi_recipe(coordd_node):
    import fastapi.testclient, web
    browser = fastapi.testclient.TestClient(web.api)
    with c.lock("cart/7", ttl=600):
        assert browser.post("/checkouts/7").status_code == 409
    job = web.bill.job(browser.post("/checkouts/7").json()["job"])
    coordd_node.run_until_empty(web.app)
    assert job.result(wait=0) == "billed"

def test_fastapi(coordd_node):
    import fastapi.testclient
    web = fastapi.FastAPI()
    @web.post("/{how}")
    @c.lock("route", ttl=600)
    async def route(how: str):
        return [(await act.aenqueue(how)).id, coordd.current_grant().name]
    assert fastapi.testclient.TestClient(web).post("/return").json() == ["1", "route"]

def test_processes(coordd_node):
    crash, hang, healthy = act.enqueue("crash"), act.options(timeout=2).enqueue("hang"), act.enqueue("return")
    with subprocess.Popen([sys.executable, "-B", "-m", "coordd", "worker", "test_app", "--processes", "1"]) as worker:
        try:
            pytest.raises(coordd.TaskFailed, crash.result, wait=60).match("status 3")
            pytest.raises(coordd.TaskFailed, hang.result, wait=60)
            child = healthy.result(wait=60)
        finally:
            worker.terminate()
    assert worker.returncode == 0 and child != worker.pid and not os.path.exists(f"/proc/{child}")
"""
TRACED = """
import coordd, coordd.otel, coordd.testing
from opentelemetry.sdk.trace import TracerProvider, export
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter
provider, exporter = TracerProvider(), InMemorySpanExporter()
provider.add_span_processor(export.SimpleSpanProcessor(exporter))
tracer, app = provider.get_tracer("test"), coordd.App(coordd.Client(middleware=[coordd.otel.Tracing(provider)]))

@app.task(queue="q")
async def fail():
    tracer.start_span("query").end()
    raise coordd.Permanent("declined")

with coordd.testing.Node() as node:
    with tracer.start_as_current_span("request"):
        fail.options(group="ann").enqueue()
    node.run_until_empty(app)
spans = {span.name: span for span in exporter.get_finished_spans()}
chain = [spans[name] for name in ("request", "send q", "process q", "query")]
assert [span.parent.span_id for span in chain[1:]] == [span.context.span_id for span in chain[:-1]]
assert len({span.context.trace_id for span in chain}) == 1 and chain[2].status.description == "declined"
described = [[span.attributes.get(f"coordd.task.{name}") for name in ("name", "group", "attempt")] for span in chain[1:3]]
assert described == [["fail", "ann", None], ["fail", "ann", 1]], described
"""
# In strict mode, mypy reports an "ignore" comment on a line that does not have that error.
TYPED = """
from shop import bill
right: str = bill.enqueue(7).result()
wrong: int = bill.enqueue(7).result()  # type: ignore[assignment]
bill.enqueue("7")  # type: ignore[arg-type]
bill.options(delay=1).enqueue()  # type: ignore[call-arg]
bill.prepare(client=7)  # type: ignore[call-arg]
"""


@pytest.fixture(scope="module")
def run(tmp_path_factory):
    """Runs Python in a project that has the README's modules, and the library installed from a wheel."""
    def run(*arguments, python=sys.executable):
        done = subprocess.run([python, *arguments], cwd=project, capture_output=True, text=True, timeout=300,
                              env=environment(COORD_BINARY=binary(), PYTHONPATH=str(packages)))
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    project, packages, source = map(tmp_path_factory.mktemp, ("project", "packages", "source"))
    shutil.copytree(LIBRARY, source, dirs_exist_ok=True)
    pip.install("--target", packages, source)
    readme = README.read_text()
    modules = dict(re.findall(r"```py\n# (\S+)\n(.*?)```", readme, re.S))
    modules |= {"shop.py": re.search(r"```python\n(.*?)```", readme, re.S)[1], "test_app.py": APPLICATION}
    for name, text in modules.items():
        (project / name).write_text(text)
    return run


def test_an_application_tests_itself_with_the_plugin(run):
    assert " passed" in run("-m", "pytest", "test_app.py").splitlines()[-1]


def test_a_type_checker_rejects_wrong_calls(run):
    run("-m", "mypy", "--strict", "-c", TYPED)


def test_a_trace_continues_in_the_worker(run):
    run("-c", TRACED, python=pip.environment_with("opentelemetry-sdk") / "bin/python")
