"""The two official MCP clients contend for a lock and share a queue while the leader is killed, and cancel their calls."""

import json
import shutil
import subprocess
from pathlib import Path

from tests.support.node import until
from tests.support.npm import npm_install

PACKAGES = ("@modelcontextprotocol/sdk@1.32.3", "@modelcontextprotocol/client@2.6.0")


def test_two_agents_survive_the_loss_of_the_leader(cluster, tmp_path):
    directory = npm_install(*PACKAGES)
    script = shutil.copy(Path(__file__).with_name("mcp_agent.mjs"), directory)
    leader = cluster.wait_leader()
    survivor = cluster[cluster.followers()[0]]
    urls = [f"http://127.0.0.1:{cluster[name].port}/mcp" for name in [leader, *cluster.followers()]]
    kinds = ("sdk", "client")

    def enqueue(*payloads):
        headers = {"Idempotency-Key": f"batch-{payloads[0]}"}
        tasks = [{"payload": payload} for payload in payloads]
        until(lambda: survivor.request("POST", "/v1/queues/work/tasks", tasks, headers)[0] < 300, "the tasks are enqueued")

    def steps(kind, having):
        lines = (tmp_path / kind).read_text().splitlines(keepends=True)
        return [step for step in (json.loads(line) for line in lines if line.endswith("\n")) if having in step]

    def finished():
        return [step for kind in kinds for step in steps(kind, "task")]

    agents = []
    try:
        for kind in kinds:
            with open(tmp_path / kind, "w") as output:
                agents.append(subprocess.Popen(["node", script, kind, kind, *urls], stdout=output))
        until(lambda: all(steps(kind, "version") for kind in kinds), "both agents have connected")
        enqueue(*range(40))
        until(lambda: len(finished()) >= 10, "the agents are working")
        cluster.kill9(leader)
        until(lambda: all(len(steps(kind, "version")) > 1 for kind in kinds), "both agents have moved to another node")
        enqueue(*range(40, 60))
        until(lambda: len(finished()) >= 60, "all tasks are done")
        enqueue("stop", "stop")
        assert [agent.wait(120) for agent in agents] == [0, 0]
    finally:
        for agent in agents:
            agent.kill()
            agent.wait()

    assert [steps(kind, "version")[0]["version"] for kind in kinds] == ["2025-11-25", "2026-07-28"]
    done = sorted(finished(), key=lambda step: step["token"])
    assert sorted(step["task"] for step in done) == list(range(60)) and all(steps(kind, "task") for kind in kinds)
    assert not [step for step in done if step["errors"]]
    # Each fenced write lies between its own grant and the next one.
    assert all(step["token"] < step["revision"] < following["token"] for step, following in zip(done, done[1:]))


def test_a_call_that_is_cancelled_at_another_node_gets_nothing(cluster):
    script = shutil.copy(Path(__file__).with_name("mcp_cancel.mjs"), npm_install(*PACKAGES))
    leader = cluster.wait_leader()
    urls = [f"http://127.0.0.1:{cluster[name].port}" for name in [*cluster.followers(), leader]]
    subprocess.run(["node", script, *urls], check=True, timeout=120)
