"""A DAG without retries. Each task records its start, and runs until the scenario creates its file."""

import os
import time
from pathlib import Path

from airflow.sdk import DAG, task


@task
def step(name: str) -> None:
    home = Path(os.environ["AIRFLOW_HOME"])
    with open(home / "runs", "a") as runs:
        runs.write(f"{name}\n")
    while not (home / f"finish-{name}").exists():
        time.sleep(0.2)


with DAG("billing", schedule=None, is_paused_upon_creation=False):
    n1, n2, n3, short, long, last = (step.override(task_id=name)(name) for name in ("n1", "n2", "n3", "short", "long", "last"))
    n1 >> n2 >> n3 >> [short, long] >> last
