"""Finds and runs the programs that these tests use."""

import os
import subprocess
import urllib.error
import urllib.request

import pytest

from tests.support import conda
from tests.support.node import describe_process, launched, until

# No setting of the user may redirect a program to another server or through a proxy.
ENVIRONMENT = {"PATH": os.environ["PATH"], "LC_ALL": "C.UTF-8"}


def from_conda(*packages):
    """Returns the directory with the programs of the packages. Skips the test if they cannot be installed."""
    programs = conda.install(*packages)
    return programs or pytest.skip(f"this test needs micromamba to install {packages[0]}")


def run(*command, stdin=""):
    """Runs a command that must succeed, and returns its output."""
    done = subprocess.run(command, input=stdin, capture_output=True, text=True, timeout=180, env=ENVIRONMENT)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def fetch(request, context=None):
    """Returns the open HTTP response, whatever its status is."""
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    try:
        return opener.open(request, timeout=90)
    except urllib.error.HTTPError as response:
        return response


def send(method, url, body, headers):
    """Returns the status and the body of the response."""
    with fetch(urllib.request.Request(url, body, headers, method=method)) as response:
        return response.status, response.read()


class Program:
    """A background process. A failed test shows the end of its log."""

    def __init__(self, log, *command, **options):
        self.log = log
        with open(log, "ab") as file:
            self.process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=file, stderr=file,
                                            cwd=log.parent, env=ENVIRONMENT, **options)
        launched.append(self)

    def output(self):
        return self.log.read_text(errors="replace")

    def until(self, condition, what, limit_s=120):
        """Waits for a condition, which may fail with a network error meanwhile. The program must keep running."""
        def check():
            assert self.process.poll() is None, f"{self.log.stem} has ended"
            try:
                return condition()
            except OSError:
                return None

        return until(check, what, limit_s, pause_s=0.2)

    def failure_report(self):
        return self.log.stem, describe_process(self.process, self.log)

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdin.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Mirror(Program):
    """Copies the keys of an etcd to the first member of a store."""

    def __init__(self, directory, source, store):
        super().__init__(directory / "mirror.log", "etcdctl", "--endpoints", source.etcd_url, "make-mirror", store.hosts[0])
