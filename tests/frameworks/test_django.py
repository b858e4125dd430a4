"""Runs the cases in django_site with the current Django, the installed library and the settings of its page."""

import re
import shutil
import subprocess
import time
from pathlib import Path

import pytest

from tests.clients.driver import environment
from tests.clients.drivers.register_python import LIBRARY
from tests.clients.relay import Relay, first, response
from tests.support import pip
from tests.support.access import ADMIN, make_token
from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, binary, until
from tests.support.sandbox import Sandbox
from tests.support.toolchains import PYTHON_PACKAGES, directory_of

SETTINGS = """
SECRET_KEY, TIME_ZONE, INSTALLED_APPS = "test", "Asia/Tokyo", []
DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "db"}}
"""


@pytest.fixture
def python():
    programs = directory_of("python", "newest") or pytest.skip("Django 6 needs a recent Python, or micromamba to install it")
    return pip.environment_with(*PYTHON_PACKAGES, python=programs / "python3") / "bin/python"


@pytest.fixture
def site(tmp_path):
    site = shutil.copytree(Path(__file__).with_name("django_site"), tmp_path / "project")
    documented = re.search(r"(?ms)^```py\n(.*?)^```$", (TOP / "api/clients/python/django.md").read_text())[1]
    (site / "settings.py").write_text(SETTINGS + documented)
    return site


def test_the_recipe_for_tests_passes(python, site):
    recipe = re.search(r"(?ms)^## Testing.*?^```py\n(.*?)^```$", (LIBRARY / "django.md").read_text())[1]
    (site / "recipe.py").write_text(recipe)
    variables = environment(COORD_BINARY=binary(), COORDD_ENDPOINTS=f"unix:{site}/absent", DJANGO_SETTINGS_MODULE="settings",
                            PYTHONPATH=str(LIBRARY))
    done = subprocess.run([python, "-B", "-m", "django", "test", "recipe"], cwd=site, env=variables,
                          capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0 and "Ran 1 test" in done.stderr, done.stderr


def test_an_outage_does_not_repeat_a_running_task(python, site, tmp_path):
    def task():
        return node.request("GET", f"/v1/queues/django.default/tasks/{task_id}")[2]

    ttl, payload = 6, {"task": "shop.block", "args": ["finish"], "kwargs": {}, "priority": 0, "run_after": None}
    (site / "signals").touch()
    with Node(tmp_path / "node", "--listen", f"127.0.0.1:{free_ports(1)[0]}") as node:
        task_id = node.request("POST", "/v1/queues/django.default/tasks", {"payload": payload})[2]["id"]
        variables = environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", DJANGO_SETTINGS_MODULE="settings",
                                PYTHONPATH=str(LIBRARY))
        with subprocess.Popen([python, "-B", "-m", "django", "coordd_worker", f"--ttl={ttl}"], cwd=site, env=variables) as worker:
            try:
                until((site / "signals").read_text, "the task runs", pause_s=0.05)
                node.kill9()
                time.sleep(ttl)  # This is the length of the outage.
                (site / "finish").touch()
                node.start()
                until(lambda: task()["state"] == "done", "the task is done", pause_s=0.1)
                assert task()["attempts"] == 1
            finally:
                worker.kill()


def test_a_worker_outlasts_a_full_disk(python: Path, site: Path, tmp_path: Path) -> None:
    payload = {"task": "shop.echo", "args": [1], "kwargs": {}, "priority": 0, "run_after": None}
    with Node(tmp_path / "node") as node, Relay(node.port, first(response(507, "storage_full"), "/claim")) as relay:
        task_id = node.request("POST", "/v1/queues/django.default/tasks", {"payload": payload})[2]["id"]
        variables = environment(COORDD_ENDPOINTS=relay.url, DJANGO_SETTINGS_MODULE="settings", PYTHONPATH=str(LIBRARY))
        with subprocess.Popen([python, "-B", "-m", "django", "coordd_worker"], cwd=site, env=variables) as worker:
            try:
                until(lambda: worker.poll() is not None
                      or node.request("GET", f"/v1/queues/django.default/tasks/{task_id}")[2]["state"] == "done",
                      "the task is done", pause_s=0.1)
                assert worker.poll() is None
            finally:
                worker.kill()


def test_a_worker_serves_a_replaced_cluster_and_leaves_no_old_result_there(python, site, tmp_path):
    def enqueue(name, *args):
        payload = {"task": name, "args": args, "kwargs": {}, "priority": 0, "run_after": None}
        node.request("POST", "/v1/queues/django.default/tasks", {"payload": payload})

    (site / "signals").touch()
    # A sandbox starts empty and repeats its task IDs, as a cluster of an earlier release did.
    with Sandbox(tmp_path, "--listen", f"127.0.0.1:{free_ports(1)[0]}") as node:
        enqueue("shop.noise_after", "finish", 100_000)
        variables = environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", DJANGO_SETTINGS_MODULE="settings",
                                PYTHONPATH=str(LIBRARY))
        with subprocess.Popen([python, "-B", "-m", "django", "coordd_worker"], cwd=site, env=variables) as worker:
            try:
                until((site / "signals").read_text, "the task runs", pause_s=0.05)
                node.kill9()
                node.start()
                enqueue("shop.echo", "new")
                (site / "finish").touch()
                result = until(lambda: node.request("GET", "/v1/queues/django.default/tasks/1")[2]["result"], "the task is done",
                               pause_s=0.1)
                assert result == {"value": "new"} and not node.request("GET", "/v1/kv?prefix=django.")[2]["keys"]
            finally:
                worker.kill()


@pytest.mark.parametrize("source, selection", [("wheel", "test_"), ("git", "test_life_cycle")])
def test_the_cases_pass(python, site, tmp_path, source, selection):
    library = pip.install_library(source, tmp_path)
    (tmp_path / "admin").write_text(ADMIN)
    with Node(tmp_path / "node", "--admin-token-file", str(tmp_path / "admin")) as node:
        token = make_token(node, "shop", ("/queues/django.*", "read use"), ("/kv/django.*", "read use"))
        variables = environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{node.port}", DJANGO_SETTINGS_MODULE="settings",
                                PYTHONPATH=str(library), PYTEST_ADDOPTS="", COORDD_ACCESS_TOKEN=token, TEST_ADMIN_TOKEN=ADMIN)
        done = subprocess.run([python, "-m", "pytest", "-x", "--tb=short", "cases.py", "-k", selection], cwd=site, env=variables,
                              capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr
