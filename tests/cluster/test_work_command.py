"""A worker of the command line runs each task once through a failover, also on nodes of the last release."""

import json
import subprocess
from pathlib import Path

import pytest

from tests.cluster.conftest import PACE
from tests.support.cluster import Cluster
from tests.support.releases import LAST_RELEASE, SHIPPED, needs_released, run

COUNT = 30


@pytest.mark.parametrize("program", [pytest.param(SHIPPED, id="current"),
                                     pytest.param(LAST_RELEASE, id="released", marks=needs_released)])
def test_a_worker_runs_each_task_once_through_a_failover(tmp_path: Path, program: str) -> None:
    with run(program, lambda: Cluster(tmp_path, 3, *PACE).start()) as cluster:
        leader, *followers = cluster.roles()
        for queue, fields in ("a", {}), ("b", {"timeout": "1h"}):
            assert cluster[leader].request("POST", f"/v1/queues/{queue}/tasks", [{"payload": 1} | fields] * COUNT)[0] == 201
        endpoints = ",".join(f"127.0.0.1:{cluster.ports[name]}" for name in [leader, *followers])
        command = [SHIPPED, "work", "a", "b", "--pipe", "--ttl=10m", f"--tasks={2 * COUNT}", "--endpoints", endpoints]
        paths = []
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as worker:
            assert worker.stdin and worker.stdout
            try:
                for line in worker.stdout:
                    paths.append("/v1/queues/{queue}/tasks/{id}".format(**json.loads(line)))
                    print("done", paths[-1], file=worker.stdin, flush=True)
                    if len(paths) == COUNT:
                        cluster.kill9(leader)
                assert worker.wait(120) == 0
            finally:
                worker.kill()
        assert len(set(paths)) == len(paths) == 2 * COUNT
        for path in paths:
            task = cluster[followers[0]].request("GET", path)[2]
            assert (task["state"], task["result"], task["losses"]) == ("done", path, 0)
