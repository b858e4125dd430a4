"""Runs the leaders and workers of api/guide/any-language.md, as printed and with the default TTL, through faults."""

import contextlib
import os
import re
import shutil
import signal
import subprocess
from functools import partial
from pathlib import Path

import pytest

from tests.clients.driver import environment, eventually, together
from tests.support.cluster import STEADY, Cluster
from tests.support.node import TOP, binary

PAGE = (TOP / "api/guide/any-language.md").read_text(encoding="utf-8")
TOOLS = {"php": "php", "ruby": "ruby", "rust": "rustc", "c": "cc"}
TTL_S = 15
pytestmark = [pytest.mark.timing, pytest.mark.skipif(
    not all(shutil.which(tool, path="/usr/bin") for tool in TOOLS.values()), reason="this test needs php, ruby and rustc")]

# `step` prints the token and takes 0.1 s. `handle` prints the word "task", and reads its result from standard input.
FUNCTIONS = {
    "php": """<?php
        function step($token) { echo "$token\\n"; usleep(100000); }
        function handle($payload) { echo "task\\n"; return json_decode(fgets(STDIN)) ?? throw new Exception("no\\nresult"); }
        """,
    "ruby": """$stdout.sync = true
        def step(token) = (puts token; sleep 0.1)
        def handle(payload) = (puts "task"; JSON.parse($stdin.gets) or raise "no\\nresult")
        """,
    "rust": """#![allow(dead_code)]
        fn step(token: u64) { println!("{token}"); std::thread::sleep(std::time::Duration::from_millis(100)) }
        fn handle(_task: &str) -> Result<String, String> {
            println!("task");
            let line = std::io::stdin().lines().next().unwrap().unwrap();
            if line == "null" { Err("no\\nresult".into()) } else { Ok(line) }
        }
        """,
    "c": """
        void step(unsigned long long token) { dprintf(1, "%llu\\n", token); usleep(100000); }
        const char *handle(const char *task)
        {
            static char line[100];
            dprintf(1, "task\\n");
            return task && scanf(" %99[^\\n]", line) == 1 && *line != 'n' ? line : NULL;
        }
        """}


def build(directory, language, role, name):
    """Only the names of the election and the queue differ from the page, so that the languages can run concurrently."""
    blocks = re.findall(rf"(?ms)^```{language}\n(.*?)^```$", PAGE)
    example = blocks[("leader", "worker").index(role)].replace("billing", name).replace("mail", name)
    source = directory / f"{language}_{role}.{language.replace('rust', 'rs')}"
    source.write_text("".join([*blocks[2:], FUNCTIONS[language], example]))
    tool = f"/usr/bin/{TOOLS[language]}"
    if language in ("php", "ruby"):
        return [tool, source]
    strict = ["-Wall", "-Wextra", "-Werror"] if language == "c" else ["--edition=2021", "-Dwarnings"]
    subprocess.run([tool, *strict, "-o", source.with_suffix(""), source], check=True)
    return [source.with_suffix("")]


class Example:
    def __init__(self, stack, directory, cluster, language, role):
        self.output = directory / f"{language}_{role}.out"
        (directory / "bin").mkdir(exist_ok=True)
        with contextlib.suppress(FileExistsError):
            (directory / "bin/coordd").symlink_to(Path(binary()).resolve())
        urls = ",".join(f"http://127.0.0.1:{port}" for port in cluster.http().values())
        with open(self.output, "w") as output:
            self.process = subprocess.Popen(
                build(directory, language, role, language), stdin=subprocess.PIPE, stdout=output, text=True, bufsize=1,
                start_new_session=True, env=environment(COORDD_ENDPOINTS=urls, PATH=f"{directory / 'bin'}:/usr/bin"))
        stack.callback(self.process.wait)
        stack.callback(self.signal, signal.SIGKILL)

    def signal(self, number):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)

    def lines(self):
        return self.output.read_text().splitlines()


class Language:
    def __init__(self, stack, directory, cluster, name):
        self.cluster, self.name, self.tasks = cluster, name, 0
        self.leader, self.worker = (Example(stack, directory, cluster, name, role) for role in ("leader", "worker"))
        self.token = int(eventually(self.leader.lines, f"{name} leads")[0])
        self.task = self.begin_task()

    def api(self, method, path, body=None):
        status, _, answer = self.cluster[self.cluster.running()[-1]].request(method, "/v1/" + path.format(self.name), body)
        assert status < 300, answer
        return answer

    def begin_task(self):
        id = self.api("POST", "queues/{}/tasks", {"payload": "a\nb", "max_attempts": 2})["id"]
        self.await_task()
        return id

    def await_task(self):
        self.tasks += 1
        eventually(lambda: self.worker.lines() == ["task"] * self.tasks, f"{self.name} has a task")

    def end_task(self, result, state):
        self.worker.process.stdin.write(result + "\n")
        return eventually(lambda: (task := self.api("GET", f"queues/{{}}/tasks/{self.task}"))["state"] == state and task,
                          f"the task of {self.name} is {state}")

    def has_kept_everything(self):
        steps = len(self.leader.lines())
        eventually(lambda: len(self.leader.lines()) > steps or self.leader.process.poll() is not None, "another step")
        assert self.leader.process.poll() is None and self.api("GET", "elections/{}")["leader"]["token"] == self.token
        assert self.end_task('"two\\nlines"', "done")["result"] == "two\nlines"
        self.task = self.begin_task()

    def stops_after_a_pause(self):
        for each in self.leader, self.worker:
            each.signal(signal.SIGSTOP)
        self.api("POST", "elections/{}/campaign?candidate=rival&ttl=1h&wait=50s")
        eventually(lambda: self.api("GET", f"queues/{{}}/tasks/{self.task}")["state"] != "claimed", "the claim expires")
        steps = len(self.leader.lines())
        for each in self.leader, self.worker:
            each.signal(signal.SIGCONT)
        assert self.leader.process.wait(120) == 0 and len(self.leader.lines()) <= steps + 1, "it may finish only its step"
        self.worker.process.stdin.write('"late"\n')
        self.await_task()
        assert self.end_task("null", "dead")["error"] == ("see the worker's log" if self.name == "c" else "no result")


def test_every_example_survives_maintenance_and_a_frozen_node_and_stops_after_a_pause(tmp_path):
    with Cluster(tmp_path, 3, *STEADY) as cluster, contextlib.ExitStack() as stack:
        languages = together(*(partial(Language, stack, tmp_path, cluster, name) for name in TOOLS))
        for name in cluster.founders:
            eventually(partial(cluster.can_stop, name), f"{name} may stop")
            cluster.stop(name)
            cluster.restart(name)
        together(*(each.has_kept_everything for each in languages))

        cluster.make_leader("n3")
        cluster.pause("n1")
        cluster["n3"].request("POST", f"/v1/locks/clock/acquire?ttl={TTL_S}s")
        assert cluster["n3"].request("POST", "/v1/locks/clock/acquire?ttl=1s&wait=50s")[0] == 201
        together(*(each.has_kept_everything for each in languages))
        cluster.resume("n1")

        together(*(each.stops_after_a_pause for each in languages))
