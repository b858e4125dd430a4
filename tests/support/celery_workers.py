"""Runs celery_app.py with the real Celery: its producer in this process, and its workers as programs."""

import contextlib
import functools
import importlib
import json
import os
import shutil
import signal
import subprocess
import sys
from pathlib import Path

from tests.clients.driver import environment
from tests.clients.drivers.register_python import LIBRARY
from tests.support import pip
from tests.support.cluster import free_ports
from tests.support.node import Node, describe_process, launched, until

OLDER_VERSIONS = {"5.5": ("celery==5.5.0", "kombu==5.5.2"), "5.6": ("celery==5.6.3", "kombu==5.6.2")}


def older_packages():
    """Returns the folders that replace the pinned Celery if TEST_CELERY_VERSION is set."""
    version = os.environ.get("TEST_CELERY_VERSION")
    return [str(pip.folder_with(*OLDER_VERSIONS[version]))] if version else []


@functools.cache
def install():
    """Makes Celery importable, and returns its virtual environment."""
    directory = pip.environment_with("celery", "gevent", "redis", "packaging")  # The benchmark needs the last two.
    sys.path[:0] = [str(LIBRARY), *older_packages(), *map(str, directory.glob("lib/*/site-packages"))]
    return directory


@contextlib.contextmanager
def restartable_site(directory, **settings):
    """Yields a Site on one node, which keeps its port."""
    with (Node(directory / "node", "--listen", f"127.0.0.1:{free_ports(1)[0]}") as node,
          Site(directory, f"coordd://127.0.0.1:{node.port}", **settings) as site):
        site.node = node
        yield site


def secured_url(cluster, namespace):
    """Its token has the permissions that the documentation lists."""
    rules = [{"path": path, "may": ["read", "use"]} for path in (f"/kv/{namespace}/*", f"/queues/{namespace}.*")]
    cluster.call("PUT", f"auth/policies/{namespace}", {"rules": rules})
    token = cluster.call("POST", "auth/tokens", {"name": namespace, "policies": [namespace]})["token"]
    first, *others = (f"127.0.0.1:{port}" for port in cluster.ports.values())
    return ";coordds://".join([f"coordds://:{token}@{first}/{namespace}?ssl_ca_certs={cluster.authority.ca}", *others])


class Program:
    def __init__(self, site, name, *arguments):
        self.name, self.log = name, site.directory / f"{name}.log"
        path = os.pathsep.join([str(site.library), *older_packages()])
        variables = environment(PYTHONPATH=path, TEST_CELERY=json.dumps(site.settings), C_FORCE_ROOT="1")
        with open(self.log, "wb") as log:
            self.process = subprocess.Popen([install() / "bin/python", "-B", "-m", "celery", "-A", "celery_app", *arguments],
                                            cwd=site.directory, env=variables, stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                                            start_new_session=True)
        launched.append(self)
        site.callback(self.kill)

    def failure_report(self):
        return f"celery {self.name}", describe_process(self.process, self.log)

    def logs(self, text):
        until(lambda: self.process.poll() is not None or text in self.log.read_text(), f"{self.name} logs {text}", pause_s=0.05)
        assert text in self.log.read_text()
        return self

    def stop(self):
        self.process.terminate()
        assert self.process.wait(120) == 0

    def kill(self):
        if self.process.poll() is None:
            os.killpg(self.process.pid, signal.SIGKILL)
            self.process.wait()


class Site(contextlib.ExitStack):
    """One deployment of the application."""

    def __init__(self, directory, url, library=LIBRARY, **settings):
        super().__init__()
        install()
        for name in [name for name in os.environ if name.startswith("CELERY_")]:
            del os.environ[name]  # These would override the URLs.
        self.directory, self.library = Path(directory), library
        self.settings = {"broker_url": url, "result_backend": url, **settings}
        module = importlib.import_module("tests.support.celery_app")
        shutil.copy(module.__file__, directory)
        (self.directory / "runs").touch()
        self.app = self.enter_context(module.create(self.settings))

    def worker(self, name, *options):
        return Program(self, name, "worker", "-n", f"{name}@test", "-c", "2", "-l", "INFO", *options)

    def task(self, name, *arguments, **options):
        return self.app.signature(name, arguments, **options)

    def send(self, name, *arguments, **options):
        return self.app.tasks[name].apply_async(arguments, **options)

    def runs(self):
        """Returns the label and the worker of each run of the task `record`."""
        return [tuple(line.split()) for line in (self.directory / "runs").read_text().split("\n")[:-1]]

    def started(self, label, count=1):
        until(lambda: sum(run[0] == label for run in self.runs()) >= count, f"{label} runs {count} times", pause_s=0.05)
