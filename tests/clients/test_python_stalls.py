"""Python programs whose event loop, greenlets or interpreter hang."""

import functools
import subprocess
import time

import pytest

from tests.clients.driver import environment, eventually, together
from tests.clients.drivers.register_python import PYTHON
from tests.support.node import Node

TTL = 2
PROGRAM = """
import sys
name, form, library, standby, ttl = *sys.argv[1:4], sys.argv[4] == "True", int(sys.argv[5])
if form == "gevent":
    from gevent import monkey; monkey.patch_all()
import asyncio, ctypes, time, coordd

def scopes(c):
    return (c.campaign(name, ttl=ttl), c.lock(name, ttl=ttl), c.lock(name + "-limited", ttl=ttl, max_stall=ttl),
            c.member(name, "m", ttl=ttl), c.member(name, "patient", ttl=ttl, max_stall=float("inf")))

def hang(grants):
    for each in grants:
        each.check()
    print("hanging", flush=True)
    getattr(ctypes, library)(None).getchar()  # PyDLL keeps the interpreter lock.
    try:
        grants[0].check()
    except coordd.Lost as error:
        print(error, flush=True)

async def main(c):
    grants = [await each.acquire() for each in scopes(c)]
    await asyncio.sleep(ttl)
    hang(grants)
    await asyncio.sleep(120)

if form == "asyncio":
    asyncio.run(main(coordd.aio.Client(standby=standby)))
else:
    grants = [each.acquire() for each in scopes(coordd.Client(standby=standby))]
    time.sleep(ttl)
    hang(grants)
    time.sleep(120)
"""


def check(node, log, form, library, standby):
    def get(path):
        return node.request("GET", "/v1/" + path.format(name))[2]

    def ttls_until(condition):
        eventually(condition, name)
        return (time.monotonic() - start) / TTL

    def eligible():
        return len(get("groups/{}/members?eligible=true")["members"])

    name = f"{form}-{library}-{standby}"
    assert node.request("PUT", f"/v1/groups/{name}", {"probation": "0s"})[0] < 300
    with open(log / name, "w") as errors, subprocess.Popen(
            [*PYTHON, "-c", PROGRAM, name, form, library, str(standby), str(TTL)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=errors, text=True, env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}")) as program:
        try:
            assert program.stdout.readline() == "hanging\n", (log / name).read_text()
            start = time.monotonic()
            assert ttls_until(lambda: not eligible()) < (1 if standby else 1.5), name
            assert ttls_until(lambda: not get("locks/{}-limited")["holders"]) < 2.5, name
            ended = ttls_until(lambda: not get("elections/{}")["leader"])
            assert 3 < ended < 4.5 if standby else ended < 1.5, name
            assert ttls_until(lambda: get("groups/{}/members/m")["state"] == "failed") < 5, name
            assert ttls_until(lambda: bool(get("locks/{}")["holders"]) == standby) < 5, name
            print(file=program.stdin, flush=True)
            assert ("max_stall" if standby else "standby is turned off") in program.stdout.readline()
            eventually(lambda: eligible() == 2, f"the members of {name} recover")
            assert (log / name).read_text().count("renewed meanwhile") == standby, name
        finally:
            program.kill()


@pytest.mark.timing
def test_a_hung_program_loses_its_traffic_and_its_term_but_keeps_its_lock(tmp_path):
    forms = ("asyncio", "CDLL", True), ("asyncio", "CDLL", False), ("gevent", "CDLL", True), ("threads", "PyDLL", True)
    with Node(tmp_path / "node") as node:
        together(*(functools.partial(check, node, tmp_path, *form) for form in forms))
