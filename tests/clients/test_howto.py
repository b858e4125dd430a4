"""Runs the programs of the manual, in each of their languages, and checks what the pages say about them.

tests/api/test_guide.py runs the shell commands on these pages.
"""

import contextlib
import signal
import subprocess

import pytest

from tests.clients.driver import LANGUAGES, environment, missing_tools
from tests.support.manual_programs import source_of
from tests.support.node import Node, until

PROGRAMS = "job", "leader", "worker", "register", "lookup"


class Programs:
    def __init__(self, commands, node, language):
        self.commands, self.node = commands, node
        self.status_at_sigterm = 128 + signal.SIGTERM if language == "java" else 0  # A JVM sets it after its shutdown hooks.

    @contextlib.contextmanager
    def started(self, name):
        variables = environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{self.node.port}")
        with subprocess.Popen(self.commands[name], stdout=subprocess.PIPE, text=True, env=variables) as process:
            try:
                yield process
            finally:
                process.kill()

    def output(self, name):
        with self.started(name) as process:
            return finish(process)

    def terminate(self, process):
        process.terminate()
        return finish(process, self.status_at_sigterm)

    def api(self, method, path, body=None):
        return self.node.request(method, f"/v1/{path}", body)[2]

    def wait(self, process, path, condition):
        """Returns the first response that meets the condition."""
        def check():
            assert process.poll() is None, f"the program exited with status {process.returncode}"
            status, _, response = self.node.request("GET", f"/v1/{path}")
            return status == 200 and condition(response) and response

        return until(check, f"{path} is in the expected state", pause_s=0.02)


def finish(process, status=0):
    output = process.communicate(timeout=120)[0]
    assert process.returncode == status, output
    return output


@pytest.fixture(scope="module", params=LANGUAGES)
def programs(request, tmp_path_factory):
    if reason := missing_tools(request.param):
        pytest.skip(reason)
    language = LANGUAGES[request.param]
    commands = language.examples(tmp_path_factory.mktemp(request.param), [source_of(name, language.FENCE) for name in PROGRAMS])
    with Node(tmp_path_factory.mktemp("node")) as node:
        yield Programs(dict(zip(PROGRAMS, commands)), node, request.param)


def test_the_job_runs_unless_another_host_holds_the_lock(programs):
    assert programs.output("job").split() == ["collect", "charge", "notify"]
    assert programs.api("GET", "kv/billing/step") == "notify"
    assert programs.api("POST", "locks/billing/acquire?ttl=1h").get("lease"), "the job has not released its lock"
    assert programs.output("job") == "another host is running the job\n"


def test_the_leader_campaigns_again_after_a_loss_and_resigns_at_sigterm(programs):
    with programs.started("leader") as process:
        programs.wait(process, "kv/scheduler/state", lambda state: state == "running")
        first = programs.api("GET", "elections/scheduler")["leader"]
        assert first["value"] == "10.0.0.1:8080"
        programs.api("POST", "elections/scheduler/break")
        programs.api("DELETE", "kv/scheduler/state")
        programs.wait(process, "kv/scheduler/state", lambda state: state == "running")
        second = programs.api("GET", "elections/scheduler")["leader"]
        output = programs.terminate(process)
        assert output == f"leading with token {first['token']}\nleading with token {second['token']}\n"
    election = programs.api("GET", "elections/scheduler")
    assert election["leader"] is None and {term["reason"] for term in election["history"]} == {"broken", "resigned"}


def test_the_worker_completes_one_task_and_sends_another_to_the_dead_letter_queue(programs):
    programs.api("PUT", "queues/mail?dead_letter=mail-dead")
    good, bad = (programs.api("POST", "queues/mail/tasks", {"payload": {"to": to}})["id"] for to in ("ann@example.org", "bob"))
    with programs.started("worker") as process:
        programs.wait(process, "queues/mail", lambda queue: queue["done"] == queue["dead"] == 1)
        programs.terminate(process)
    assert programs.api("GET", f"queues/mail/tasks/{good}")["result"] == "sent to ann@example.org"
    (listed,) = programs.api("GET", "queues/mail-dead/tasks")["tasks"]
    copy = programs.api("GET", f"queues/mail-dead/tasks/{listed['id']}")
    assert (copy["origin"], copy["dead_reason"]) == (f"mail/{bad}", "permanent") and "invalid address" in copy["error"]


def test_an_instance_is_found_only_while_it_is_registered(programs):
    assert programs.output("lookup") == ""  # The group does not exist yet.
    with programs.started("register") as process:
        programs.wait(process, "groups/web/members", lambda page: page["members"])
        assert programs.output("lookup") == "10.0.0.1:8080\n"
        programs.terminate(process)
    assert [member["state"] for member in programs.api("GET", "groups/web/members")["members"]] == ["left"]
    assert programs.output("lookup") == ""
