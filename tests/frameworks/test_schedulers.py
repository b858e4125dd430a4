"""Runs three instances of each recipe in api/clients/schedulers.md with the real scheduler."""

import contextlib
import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.clients.driver import environment, eventually
from tests.clients.drivers import register_go, register_typescript
from tests.clients.relay import PASS, Relay, response
from tests.support.go import go
from tests.support.node import TOP, Node
from tests.support.toolchains import directory_of

# Each job records its run. The first run of all fails.
DIGEST_JS = """
import fs from "node:fs";
export function sendDigest(signal) {
  signal.throwIfAborted();
  fs.appendFileSync("runs", "x");
  if (fs.statSync("runs").size === 1) throw new Error("the first run fails");
}
"""
MAIN_GO = """package main
import ("context"; "errors"; "log"; "os"; "time"; "coordd"; "github.com/go-co-op/gocron/v2")
func must[T any](value T, err error) T { if err != nil { panic(err) }; return value }
func sendDigest(context.Context) error {
    earlier, _ := os.ReadFile("runs")
    must(must(os.OpenFile("runs", os.O_APPEND|os.O_CREATE|os.O_WRONLY, 0o600)).WriteString("x"))
    if len(earlier) == 0 { return errors.New("the first run fails") }
    return nil
}
func main() {
    s := must(gocron.NewScheduler())
    must(scheduleDigest(s, must(coordd.New(coordd.Config{}))))
    s.Start()
    select {}
}
"""


def recipe(fence):
    """The returned recipe fires every second, and its period and TTL outlast the test."""
    source = re.search(rf"(?ms)^```{fence}\n(.*?)^```$", (TOP / "api/clients/schedulers.md").read_text())[1]
    return (source.replace("0 0 3 * * *", "* * * * * *").replace('"24h"', '"80000h", ttl: "1h"')
            .replace("24 * time.Hour", "80000 * time.Hour, TTL: time.Hour"))


def node_cron(directory):
    (register_typescript.project(directory, "node-cron@4.6.2") / "main.js").write_text(recipe("js"))
    (directory / "digest.js").write_text(DIGEST_JS)
    return ["node", "main.js"]


def gocron(directory):
    programs = directory_of("go", "newest") or pytest.skip("gocron needs a recent Go, or micromamba to install it")
    shutil.copytree(Path(__file__).with_name("gocron"), directory, dirs_exist_ok=True)
    (directory / "main.go").write_text(MAIN_GO + recipe("go"))
    for arguments in ("mod", "edit", f"-replace=coordd={register_go.LIBRARY}"), ("build", "-o", "main", "."):
        go(*arguments, cwd=directory, program=programs / "go")
    return ["./main"]


@pytest.mark.parametrize("build", [node_cron, pytest.param(gocron, marks=pytest.mark.campaign)])
def test_a_job_succeeds_once_in_its_period(tmp_path, build):
    command = build(tmp_path)
    with Node(tmp_path / "node") as node, contextlib.ExitStack() as stack:
        relays = [stack.enter_context(Relay(node.port)) for _ in range(3)]
        delayed = relays[2]  # This instance is still retrying when the others have finished the job.
        delayed.rule = lambda _: response(503, "no_leader", retryable=True)
        for relay in relays:
            instance = stack.enter_context(subprocess.Popen(command, cwd=tmp_path, env=environment(COORDD_ENDPOINTS=relay.url)))
            stack.callback(instance.kill)
        eventually(lambda: node.request("GET", "/v1/once/digest")[2].get("state") == "done", "the job has succeeded")
        first = eventually(lambda: delayed.matching("/begin"), "the third scheduler has fired")
        keys = {request.headers["idempotency-key"] for request in first}
        delayed.rule = lambda _: PASS
        eventually(lambda: any(each.executed and each.headers["idempotency-key"] in keys for each in delayed.matching("/begin")),
                   "a delayed request has reached the node")
        for relay in relays:
            relay.requests.clear()
        eventually(lambda: all(len(relay.matching("/begin")) > 1 for relay in relays), "all schedulers have fired again")
    assert (tmp_path / "runs").read_text() == "xx"
