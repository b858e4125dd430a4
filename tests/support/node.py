"""A real coordd process on a loopback port of its own, for tests that doubt the whole program.

    with Node(tmp_path) as node:
        status, headers, answer = node.request("POST", "/v1/locks/a/acquire?ttl=30s")

The data lie in DIRECTORY/data, what the process wrote on standard error in DIRECTORY/log. The binary is that of
the environment variable TEST_COORDD (ctest sets it). Nothing here waits for time to pass: `until` waits for a
condition and fails when it does not come.
"""

import http.client
import json
import os
import re
import select
import shlex
import signal
import ssl
import subprocess
import time
import uuid
from pathlib import Path

from tests.support import rejections

TOP = Path(__file__).resolve().parents[2]
READY = re.compile(r'(?:fact=ready\b.*\blisten=|"fact":"ready".*"listen":")[^" ]*:(\d+)')
LISTENING = re.compile(r'(?:fact="listening:.*\blisten=|"fact":"listening:.*"listen":")[^" ]*:(\d+)')
WAITING = "this node belongs to no cluster yet"
COMPLAINTS = ("ERROR: AddressSanitizer", "ERROR: LeakSanitizer", "WARNING: ThreadSanitizer", "runtime error:")
BROKEN = (OSError, http.client.HTTPException, json.JSONDecodeError)  # what a client sees of a node that dies or hangs
REPORT_LINES = 60  # how much of the end of a log a failure report shows

# The processes that the current test has started. If the test fails, tests/conftest.py prints the failure_report() of each.
launched = []


def describe_process(process, log, environment=None, killed=False):
    """Returns the command line, the exit status and the end of the log of a process, for the report of a failed test."""
    code = process.poll()
    if code is None:
        status = f"running (pid {process.pid})"
    elif killed and code == -signal.SIGKILL:
        status = "killed by the test or its cleanup"
    else:
        status = f"ended by {signal.Signals(-code).name}" if code < 0 else f"exited with {code}"
    try:
        lines = Path(log).read_text(errors="replace").splitlines()
    except OSError as error:
        lines = [f"(the log cannot be read: {error})"]
    first = max(len(lines) - REPORT_LINES, 0)
    # A sanitizer names the error at the start of a long report, so that part is shown as well.
    complaint = next((at for at, line in enumerate(lines[:first]) if any(text in line for text in COMPLAINTS)), first)
    earlier = lines[complaint:first][:REPORT_LINES] + ["..."] if first else []
    command = shlex.join([f"{name}={value}" for name, value in (environment or {}).items()] + list(map(str, process.args)))
    return "\n".join([f"command: {command}", f"status: {status}", f"log: {log}", *earlier, *lines[first:]])


def binary():
    return os.path.abspath(os.environ.get("TEST_COORDD") or TOP / "build" / "coordd")


def preloading(library):
    """The variables that preload a library. LD_PRELOAD cannot hold a path that contains a space."""
    return {"LD_PRELOAD": Path(library).name, "LD_LIBRARY_PATH": str(Path(library).parent)}


def until(condition, what, limit_s=120.0, pause_s=0.002):
    """The first true value of condition(); fails when there is none within limit_s."""
    end = time.monotonic() + limit_s
    while True:
        value = condition()
        if value:
            return value
        if time.monotonic() > end:
            raise AssertionError(f"not within {limit_s:g} s: {what}")
        time.sleep(pause_s)


def read_answer(connection):
    """(status, headers, JSON or text) of the request that was sent on the connection."""
    return read_response(connection.getresponse())


def read_response(response):
    data = response.read()
    if "json" in (response.getheader("Content-Type") or ""):
        return response.status, response.headers, json.loads(data)
    return response.status, response.headers, data.decode("utf-8", "replace")


def put_too_much(connection):
    """The answer to a body that is refused while it is still being sent."""
    connection.putrequest("PUT", "/v1/kv/a")
    connection.putheader("Content-Length", str(10_000_000))
    connection.endheaders()
    try:
        connection.send(b"x" * 10_000_000)
    except OSError:
        pass
    return read_answer(connection)


def readable(sock):
    poll = select.poll()  # select() takes no more than 1,024 files
    poll.register(sock, select.POLLIN)
    return bool(poll.poll(0))


class Client:
    """One kept-open connection; another one when the node has closed it, as it does after 75 idle seconds."""

    def __init__(self, port, host="127.0.0.1", timeout_s=60.0):
        self.connection = http.client.HTTPConnection(host, port, timeout=timeout_s)

    def send(self, method, path, body=None, headers=None):
        if body is not None and not isinstance(body, (bytes, str)):
            body = json.dumps(body)
        if body is None and method in ("POST", "PUT"):
            body = b""
        if self.connection.sock and readable(self.connection.sock):
            self.connection.close()  # nothing is being answered, so what can be read is its end
        self.connection.request(method, path, body=body, headers=headers or {})

    def request(self, method, path, body=None, headers=None):
        self.send(method, path, body, headers)
        return read_answer(self.connection)

    def close(self):
        self.connection.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


class Patient(Client):
    """Of a node that has others: on a busy machine the leader may lose its place at any time. `request` asks again, for two
    minutes, as long as the answer is that (503, 504); the key lets it be done once. The errors in rejections.py fail the
    test unless it expects them."""

    def request(self, method, path, body=None, headers=None):
        headers = {"Idempotency-Key": uuid.uuid4().hex} | (headers or {})
        end = time.monotonic() + 120
        while True:
            answer = super().request(method, path, body, headers)
            rejections.check(method, path, answer)
            under_way = answer[0] == 409 and answer[2]["code"] == "duplicate_in_flight"
            if not (under_way or answer[0] in (503, 504)) or time.monotonic() > end:
                return answer
            time.sleep(0.02)


class Node:
    kind_of_client = Client
    command = "serve"
    launcher = ()  # a command that executes the node in its own process, such as prlimit

    def __init__(self, directory, *flags, environment=None, preload=None, data=None):
        self.directory = Path(directory)
        self.directory.mkdir(parents=True, exist_ok=True)
        self.data = Path(data) if data else self.directory / "data"
        self.log = self.directory / "log"
        self.flags = list(flags)
        self.environment = dict(environment or {})
        self.preload = preload
        self.process = None
        self.port = 0
        self.log_start = 0
        self.killed = False
        self.has_started = False

    @property
    def pid(self):
        return self.process.pid

    def launch(self):
        """Starts the process without waiting for anything."""
        assert self.process is None or self.process.poll() is not None, "it runs already"
        environment = {k: v for k, v in os.environ.items() if not k.startswith("COORDD_")}
        environment.update(self.environment)
        if self.preload:
            environment.update(preloading(self.preload))
        flags = (["--data-dir", str(self.data)] if self.data else []) + self.flags
        if "--listen" not in flags:
            flags += ["--listen", "127.0.0.1:0"]
        self.log_start = self.log.stat().st_size if self.log.exists() else 0
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen([*self.launcher, binary(), self.command, *flags], env=environment,
                                            cwd=self.directory, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        self.killed = False
        launched.append(self)
        return self

    def failure_report(self):
        """Returns a title and a text. The log includes the earlier runs of a node that was restarted."""
        environment = self.environment | (preloading(self.preload) if self.preload else {})
        return f"node {self.directory}", describe_process(self.process, self.log, environment, self.killed)

    def start(self, limit_s=120.0):
        """Starts it and waits for the log line `ready`. A node with a peer setting gets `coordd init` at its first start."""
        self.launch()

        def ready():
            log = self.log_text()
            if match := READY.search(log):
                self.port = int(match.group(1))
                return True
            if self.process.poll() is not None:
                raise AssertionError(f"ended with {self.process.returncode} before it was ready:\n{self.log_text()}")
            if self.has_started or WAITING not in log or not (match := LISTENING.search(log)):
                return False
            self.port = int(match.group(1))
            return until(self.ask_to_create, "the cluster is created", limit_s, 0.04)

        try:
            until(ready, "the node is ready", limit_s)
        except AssertionError:
            self.kill9()
            raise
        self.has_started = True
        return self

    def setting(self, name):
        """Returns the value from the flags, the environment or the settings file, or None."""
        words = [word for flag in map(str, self.flags) for word in (flag.split("=", 1) if flag.startswith("--") else [flag])]
        values = [value for flag, value in zip(words, words[1:]) if flag == f"--{name}"]
        value = values[-1] if values else self.environment.get("COORDD_" + name.upper().replace("-", "_"))
        if value or name == "config" or not (file := self.setting("config")):
            return value
        match = re.search(rf"(?m)^{name} *= *(.*\S)", (self.directory / file).read_text())
        return match and match[1]

    def admin_headers(self):
        """Returns the header with the node's admin token, if it has one."""
        token = self.setting("admin-token-file")
        return {"Authorization": "Bearer " + (self.directory / token).read_text("utf-8-sig").strip()} if token else {}

    def metrics(self):
        return self.request("GET", "/metrics", headers=self.admin_headers())[2]

    def ask_to_create(self):
        """Sends one request of `coordd init`, and returns whether the cluster is complete. Releases before 0.11 need none."""
        addresses = (self.setting("listen") or "").split(",")
        address = next((each for each in addresses if each.endswith(f":{self.port}")), addresses[-1])
        try:
            with Client(self.port, timeout_s=5.0) as client:
                if self.setting("tls-cert") and not address.startswith("http://"):
                    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)  # No setting of a node names the CA of its certificate.
                    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
                    client.connection = http.client.HTTPSConnection("127.0.0.1", self.port, timeout=5.0, context=context)
                status, _, answer = client.request("POST", "/v1/cluster/init", headers=self.admin_headers())
        except BROKEN:
            return False
        assert status in (200, 404, 405, 503, 504), answer
        return status < 500

    def log_text(self):
        """What this run of the process has logged so far."""
        with open(self.log, "rb") as log:
            log.seek(self.log_start)
            return log.read().decode("utf-8", "replace")

    def wait_exit(self, limit_s=120.0):
        try:
            code = self.process.wait(limit_s)
        except subprocess.TimeoutExpired:
            raise AssertionError(f"did not end within {limit_s:g} s:\n{self.log_text()}") from None
        self.check_log()
        return code

    def check_log(self):
        for complaint in COMPLAINTS:
            assert complaint not in self.log_text(), self.log_text()

    def signal(self, number):
        self.process.send_signal(number)
        if number == signal.SIGSTOP:
            until(self.stands_still, "it stands still")

    def stands_still(self):
        """A thread of the process is told first, and on a busy machine the others go on for a while."""
        tasks = Path(f"/proc/{self.pid}/task").iterdir()
        return all((task / "stat").read_text().rsplit(")", 1)[1].split()[0] == "T" for task in tasks)

    def stop(self, limit_s=120.0):
        """SIGTERM; returns the exit code."""
        self.signal(signal.SIGTERM)
        return self.wait_exit(limit_s)

    def kill9(self):
        if self.process is not None and self.process.poll() is None:
            self.killed = True
            self.process.kill()
            self.process.wait()

    def client(self, timeout_s=60.0):
        return self.kind_of_client(self.port, timeout_s=timeout_s)

    def request(self, method, path, body=None, headers=None, timeout_s=60.0):
        with self.client(timeout_s) as client:
            return client.request(method, path, body, headers)

    def __enter__(self):
        return self if self.process is not None else self.start()

    def __exit__(self, kind, *_):
        if self.process is None:
            return
        if kind is None and self.process.poll() is None:
            assert self.stop() == 0, self.log_text()
        else:
            self.kill9()
