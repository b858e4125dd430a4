"""Runs billing.py through a silent node, restarts and an outage. Only test_airflow.py starts this file, in its namespaces."""

import contextlib
import os
import re
import shutil
import signal
import socket
import sqlite3
import subprocess
import time
from collections.abc import Callable
from pathlib import Path

from tests.support.cluster import STEADY, Cluster
from tests.support.node import TOP, describe_process, launched, until

OUTAGE_S = 60
LIMIT_S = 900
TASKS = ["n1", "n2", "n3", "short", "long", "last"]
DOCUMENTED = re.findall(r"`(\w+) = ([^`]+)` in its `\[celery\]` section", (TOP / "api/clients/python/celery.md").read_text())
SETTINGS = {
    "CORE__EXECUTOR": "CeleryExecutor",
    "CORE__LOAD_EXAMPLES": "False",
    "CORE__EXECUTION_API_SERVER_URL": "http://127.0.0.1:8080/execution/",
    "CORE__HOSTNAME_CALLABLE": "socket.gethostname",
    "API__HOST": "127.0.0.1",
    "API_AUTH__JWT_SECRET": "0123456789" * 7,
    "CELERY__WORKER_CONCURRENCY": "3",  # A repeated task would find a free process.
    "CELERY__SYNC_PARALLELISM": "2",
    **{f"CELERY__{name.upper()}": value for name, value in DOCUMENTED},
    # Telemetry is off.
    "METRICS__OTEL_ON": "False",
    "METRICS__STATSD_ON": "False",
    "TRACES__OTEL_ON": "False",
    "SENTRY__SENTRY_ON": "False",
    # These limits include Airflow's imports, which are slow on a busy machine.
    "CORE__DAGBAG_IMPORT_TIMEOUT": "300",
    "WORKERS__EXECUTION_API_TIMEOUT": "120",
}


class Program:
    """An Airflow command. It ends with the PID namespace."""

    def __init__(self, home: Path, url: str, command: str) -> None:
        self.home, self.command, self.log = home, command, home / f"{command.split()[0]}.log"
        settings = SETTINGS | {"CELERY__BROKER_URL": url, "CELERY__RESULT_BACKEND": url}
        self.variables = {f"AIRFLOW__{name}": value for name, value in settings.items()} | {
            "AIRFLOW_HOME": str(home), "HOME": str(home), "PYTHONPATH": os.environ["TEST_LIBRARY"], "PYTHONUNBUFFERED": "1",
            "PATH": f"{os.environ['TEST_AIRFLOW']}/bin:{os.defpath}", "C_FORCE_ROOT": "1", "OTEL_SDK_DISABLED": "true"}
        self.start()
        launched.append(self)

    def start(self) -> None:
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(["airflow", *self.command.split()], cwd=self.home, env=self.variables,
                                            stdin=subprocess.DEVNULL, stdout=log, stderr=log, start_new_session=True)

    def failure_report(self) -> tuple[str, str]:
        return f"airflow {self.command}", describe_process(self.process, self.log)


class Airflow:
    def __init__(self, home: Path, url: str) -> None:
        self.home = home
        (home / "dags").mkdir(parents=True)
        (home / "runs").touch()
        shutil.copy(Path(__file__).with_name("billing.py"), home / "dags")
        for command in "db migrate", "dags reserialize", "dags trigger billing":
            assert Program(home, url, command).process.wait(LIMIT_S) == 0
        self.worker = Program(home, url, "celery worker --skip-serve-logs")
        server = Program(home, url, "api-server --apps execution")
        self.programs = [self.worker, server]
        self.expect(lambda: "Uvicorn running" in server.log.read_text(), "the API server listens")
        self.programs.append(Program(home, url, "scheduler --skip-serve-logs"))

    def states(self, table: str) -> list[str]:
        with contextlib.closing(sqlite3.connect(self.home / "airflow.db", timeout=LIMIT_S)) as database:
            return [state for state, in database.execute(f"SELECT state FROM {table}")]

    def runs(self) -> list[str]:
        return (self.home / "runs").read_text().split()

    def finish(self, task: str) -> None:
        (self.home / f"finish-{task}").touch()

    def expect(self, condition: Callable[[], bool], what: str) -> None:
        def check() -> bool:
            assert not [each.command for each in self.programs if each.process.poll() is not None], "a program has exited"
            assert "failed" not in self.states("task_instance")
            return condition()

        until(check, what, LIMIT_S, 0.5)


def test_each_task_runs_once(tmp_path: Path) -> None:
    assert [name for _, name in socket.if_nameindex()] == ["lo"]
    with Cluster(tmp_path, 3, *STEADY) as cluster:
        cluster.make_leader("n3")
        cluster["n1"].process.send_signal(signal.SIGSTOP)
        airflow = Airflow(tmp_path / "home", ";".join(f"coordd://127.0.0.1:{port}" for port in cluster.ports.values()))
        airflow.expect(lambda: "n1" in airflow.runs(), "the first task runs while the first node is silent")
        cluster["n1"].process.send_signal(signal.SIGCONT)
        for node, successors in ("n1", {"n2"}), ("n2", {"n3"}), ("n3", {"short", "long"}):
            cluster.stop(node)
            airflow.finish(node)
            airflow.expect(lambda: successors <= set(airflow.runs()), f"{successors} start while {node} is down")
            cluster.restart(node)

        cluster.kill9(*cluster.nodes)
        airflow.finish("short")
        airflow.expect(lambda: airflow.states("task_instance").count("success") == 4, "a task finishes during the outage")
        time.sleep(OUTAGE_S)
        cluster.start()

        def acknowledged() -> int:
            return int(cluster["n1"].request("GET", "/v1/queues/celery.default")[2]["done"])

        airflow.expect(lambda: acknowledged() == 4, "the worker reports the task that finished during the outage")
        airflow.finish("long")
        airflow.finish("last")
        airflow.expect(lambda: airflow.states("dag_run") == ["success"] and acknowledged() == len(TASKS), "the DAG has succeeded")
        assert sorted(airflow.runs()) == sorted(TASKS)
        # Airflow itself would reject a second delivery, so only the logs can reveal one, or a lost result.
        assert airflow.worker.log.read_text().count("] received") == len(TASKS)
        airflow.expect(lambda: airflow.programs[-1].log.read_text().count("executor event with state success") == len(TASKS),
                       "the scheduler has read each result from coordd")
