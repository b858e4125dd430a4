"""Every client library as an installed package, with the functions, runtimes and proxies that applications have."""

import os

import pytest

from tests.clients.driver import LONG, Driver, eventually
from tests.proxies.conftest import need, site
from tests.proxies.proxy import Proxy

TTL = 6


@pytest.fixture(scope="module")
def build():
    return lambda language, directory: language.packaged_drivers(directory)


def round_trips(t):
    """Gives a library the opportunity to release a grant too early."""
    for _ in range(3):
        t.c.do("put", key=t.name, value="")


@pytest.mark.parametrize("form", ["async", "wrapped_async", "generator", "wrapped_generator"])
@pytest.mark.parametrize("do", ["lock", "lead", "work"])
def test_deferred_work_is_protected_to_its_end_or_rejected(everyone, do, form):
    @everyone
    def _(t):
        id = t.c.do("enqueue", queue=t.name, payload={})
        protected = {"lock": t.holders, "lead": lambda: t.api("GET", "elections/{}")["leader"],
                     "work": lambda: t.task(id)["state"] == "claimed"}[do]
        call = t.c.send(do, deferred=form, ttl=LONG, **{"queue" if do == "work" else "name": t.name})
        t.stack.callback(call.finish)
        eventually(lambda: call.seen("working", "done", "error") or t.task(id)["state"] in ("done", "dead"), f"{t.name} starts")
        if call.seen("working"):
            round_trips(t)
            assert protected() and not call.seen("done", "error"), call
            call.finish()
            if do == "work":
                eventually(lambda: t.task(id)["state"] == "done", f"{t.name} completes its task")
                call.tell("stop").result()
            call.result()
        elif do == "work" and form == "wrapped_generator" and not call.seen("error"):  # Only a call reveals this form.
            assert t.task(id)["state"] == "dead", call
        else:
            assert (t.task(id)["state"], t.task(id)["failures"]) == ("ready", 0), call
            call.error("invalid")
        assert not protected(), call


def test_a_cancelled_holder_keeps_its_lock_until_its_work_ends(everyone):
    @everyone
    def _(t):
        held = t.c.hold(name=t.name, ttl=LONG, linger=True)
        held.tell("cancel").result()
        round_trips(t)
        assert t.holders() and not held.seen("done", "error"), held
        held.finish().end()
        eventually(lambda: not t.holders(), f"{t.name} is free")


@pytest.mark.timing
def test_each_client_of_a_process_renews_and_signals(everyone):
    def one_client(t):
        relay = t.relay()
        held = t.client([relay.url]).hold(name=t.name, ttl=TTL)
        eventually(lambda: any(request.executed for request in relay.matching("renew")), f"{t.name} is renewed")
        t.api("POST", "locks/{}/break")
        held.next("lost")
        held.error("lost")

    everyone(one_client, one_client)


@pytest.mark.timing
def test_grants_outlast_a_saturated_runtime(everyone, tmp_path):
    @everyone
    def _(t):
        os.mkfifo(fifo := tmp_path / t.name)
        c, other = t.c, t.client(t.urls)
        id = c.do("enqueue", queue=t.name, payload={"do": "hold"})
        worker = c.send("work", queue=t.name, ttl=TTL)
        worker.next("task")
        grants = [c.hold("session", ttl=TTL), c.hold("lead", name=t.name, ttl=TTL),
                  c.hold("member", group=t.name, member="m", ttl=TTL, rejoin=False),
                  c.hold(names=[t.name + "a", t.name + "b"], ttl=TTL), other.hold(name=t.name, ttl=TTL)]
        saturation = c.send("saturate", file=fifo)
        saturation.next("saturated")
        try:
            rival = t.cluster["n1"].request("POST", f"/v1/locks/{t.name}/acquire?ttl=1m&wait={TTL + 2}s")
            assert rival[0] == 423 and not saturation.seen("done", "error"), saturation
        finally:
            fifo.write_text("")
        saturation.result()
        for grant in grants:
            grant.tell("check").result()
            grant.finish().result()
            assert not grant.seen("lost"), grant
        worker.finish()
        eventually(lambda: t.task(id)["state"] == "done", f"{t.name} completes its task")
        assert len(worker.seen("task", "lost")) == 1, worker


def test_the_stop_signal_fires_after_a_suspend(everyone, tmp_path):
    @everyone
    def _(t):
        c = t.stack.enter_context(Driver(t.name, t.driver.command, tmp_path)).client(t.urls)
        held = c.hold(name=t.name, ttl=LONG)
        c.do("suspend", seconds=LONG)
        held.next("lost")
        held.tell("check").error("lost")


def test_a_plain_task_keeps_all_digits_of_an_integer(everyone):
    @everyone
    def _(t):
        id = t.api("POST", "queues/{}/tasks", {"payload": {"do": "increment", "number": 2**60 + 1}})["id"]
        t.c.send("work", queue=t.name, ttl=LONG)
        eventually(lambda: t.task(id)["state"] == "done", f"{t.name} completes its task")
        assert t.task(id)["result"] == 2**60 + 2, t.name


def test_awkward_names_pass_a_proxy_with_a_path_prefix(everyone, cluster, tmp_path):
    def use(t):
        c = t.client([f"http://127.0.0.1:{proxy.port}/coordd"])
        assert c.do("burst", queue=t.name + "/q", count=20) == t.api("GET", "queues/{}%2Fq")["ready"] == 20
        watch = c.send("watch", prefix=f"/kv/{t.name}/", initial=True)
        t.name += "/a//b/%2F ä?#"
        held = c.hold(name=t.name, ttl=LONG)
        assert [holder["token"] for holder in t.holders()] == [held.token]
        c.do("put", key=t.name, value="v", fence=held.id)
        assert t.c.do("entries", prefix=t.name) == [t.name] and c.do("get", key=t.name)["value"] == "v"
        eventually(lambda: any(batch["events"] for batch in watch.seen("batch")), f"the watch reports {t.name}")
        watch.cancel()
        held.finish().result()
        assert not t.holders()

    need("nginx")
    with Proxy("nginx", tmp_path, site("nginx", *cluster.http().values(), block=1)) as proxy:
        everyone(use)
