"""The Python library in the real uWSGI and gunicorn, which import the application once and then fork their workers."""

import contextlib
import http.client
import os
import shutil
import signal
import socket
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest

from tests.clients.driver import LIMIT_S, environment, eventually
from tests.clients.drivers.register_python import LIBRARY
from tests.support.authority import Authority
from tests.support.node import Node
from tests.support.python_library import coordd

UWSGI = ["uwsgi", "--plugin", "python3", "--http-socket", "fd://SOCKET", "--wsgi-file", "site_app.py", "--master", "--processes"]
GUNICORN = ["gunicorn", "--preload", "-k", "gevent", "--timeout", "600", "-b", "fd://SOCKET", "site_app", "--workers"]
APPLICATION = """
import os, time, coordd
c, kept = coordd.Client(), []
c.put("imported", "yes")
if not os.environ.get("ONLY_CALL"):
    with c.lock("migration", ttl=600):
        pass
    found = c.discover("web")

def members(_):
    return len(found.members)

def get(key):
    return c.get(key).text

def process(_):
    return os.getpid()

def lock(name):
    with c.lock(name, ttl=600) as held:
        return held.data["name"]

def renew(name):
    with c.lock(name, ttl=600) as held:
        before = held._tenure.renew_at = held._tenure.renewed_at
        while held._tenure.renewed_at == before:
            time.sleep(0.01)
        return "renewed"

def keep(name):
    kept.append(c.lock(name, ttl=6).acquire())

def check(_):
    return kept[0].check()

def application(request, start_response):
    _, action, argument = request["PATH_INFO"].split("/")
    try:
        result = str(globals()[action](argument))
    except Exception as error:
        result = repr(error)
    start_response("200 OK", [("Content-Length", str(len(result)))])
    return [result.encode()]
"""


@contextlib.contextmanager
def serving(directory: Path, command: list[str], **variables: str) -> Iterator[Any]:
    """Yields a function that requests a path."""
    def get(path: str) -> str:
        with contextlib.closing(http.client.HTTPConnection(*listener.getsockname(), timeout=LIMIT_S)) as connection:
            connection.request("GET", path)
            return connection.getresponse().read().decode()

    if not shutil.which(command[0], path="/usr/bin"):
        pytest.skip(f"no {command[0]} here: bash deploy/setup.sh full")
    (directory / "site_app.py").write_text(APPLICATION)
    variables = {"PATH": "/usr/bin:/bin", "PYTHONPATH": str(LIBRARY), "PYTHONDONTWRITEBYTECODE": "1"} | variables
    with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
            [word.replace("SOCKET", str(listener.fileno())) for word in command], cwd=directory, env=environment(**variables),
            pass_fds=[listener.fileno()], stdin=subprocess.DEVNULL, start_new_session=True) as server:
        try:
            yield get
        finally:
            os.killpg(server.pid, signal.SIGKILL)


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    with Node(tmp_path / "node") as running:
        yield running


@pytest.mark.parametrize("threads", [[], ["--threads", "4"]], ids=["defaults", "threads"])
def test_uwsgi_workers_get_their_own_responses_and_renew(node: Node, tmp_path: Path, threads: list[str]) -> None:
    """A master with threads does not park the library's thread, which makes any fork by C code a race."""
    keys = [f"key{number}" for number in range(20)]
    for key in keys:
        node.request("PUT", f"/v1/kv/{key}", key)
    variables = {"COORDD_ENDPOINTS": f"localhost:{node.port}", "ONLY_CALL": "1" if threads else ""}
    with serving(tmp_path, [*UWSGI, "4", *threads], **variables) as get, ThreadPoolExecutor(8) as pool:
        for action in ("get", "lock"):
            assert list(pool.map(get, [f"/{action}/{key}" for key in keys * 5])) == keys * 5
        assert set(pool.map(get, [f"/renew/{key}" for key in keys[:4]])) == {"renewed"}


@pytest.mark.timing
def test_uwsgi_keeps_a_lock_between_requests_and_replaces_a_worker(node: Node, tmp_path: Path) -> None:
    """Without --enable-threads, no thread runs while the master or a worker is idle."""
    with serving(tmp_path, [*UWSGI, "1"], COORDD_ENDPOINTS=f"127.0.0.1:{node.port}") as get:
        assert get("/keep/kept") == "None"
        assert node.request("POST", "/v1/locks/kept/acquire?ttl=1m&wait=8s")[0] == 423
        assert get("/check/") == "None"
        os.kill(int(get("/process/")), signal.SIGKILL)
        node.request("POST", "/v1/locks/kept/acquire?ttl=1m&wait=1m")
        assert get("/renew/again") == "renewed"
        node.request("PUT", "/v1/groups/web/members/m?ttl=1h")
        eventually(lambda: get("/members/") == "1", "the worker follows the group")


@pytest.mark.timing
def test_preloaded_gevent_workers_wait_and_renew_with_tls(tmp_path: Path) -> None:
    authority = Authority(tmp_path, "ca")
    cert, key = authority.certificate("server", names="IP:127.0.0.1")
    flags = "--listen", "https://127.0.0.1:0", "--tls-cert", str(cert), "--tls-key", str(key)
    with Node(tmp_path / "node", *flags) as node, ThreadPoolExecutor(2) as pool, \
            coordd.Client(url := f"https://127.0.0.1:{node.port}", ca=authority.ca) as c, \
            serving(tmp_path, [*GUNICORN, "1"], COORDD_ENDPOINTS=url, COORDD_CA=str(authority.ca)) as get:
        assert get("/get/imported") == "yes"
        with c.lock("cart", ttl=600):
            waiters = [pool.submit(get, "/lock/cart") for _ in range(2)]
            eventually(lambda: len(c.call("lock.get", {"name": "cart"})["waiters"]) == 2, "both requests wait")
            with pytest.raises(coordd.Held):
                c.lock("cart", wait=7).acquire()
            assert get("/renew/other") == "renewed"
        assert [each.result() for each in waiters] == ["cart", "cart"]
