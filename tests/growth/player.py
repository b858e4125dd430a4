"""Performs the steps of a scene on one node, and measures them."""

import base64
import json
import re
import subprocess
from contextlib import ExitStack, closing
from dataclasses import dataclass
from string import Template
from typing import Any
from urllib.parse import quote, urlencode

from tests.growth.metered_node import HEADERS, MeteredNode
from tests.growth.round_trips import relay_to
from tests.growth.scene import Step
from tests.support.node import Client, binary, preloading

BATCH = 250
REMEMBERED = ("token", "id", "lease", "revision", "number")


@dataclass
class Cost:
    """`answer` is the number of bytes that the client received, and that a command read from its file."""

    work: int = 0
    answer: int = 0
    trips: int = 1


def operations_of(specification: dict[str, Any]) -> dict[str, tuple[str, str, dict[str, Any]]]:
    """Returns the method, the path and the description of each operation in an OpenAPI specification."""
    return {each["operationId"]: (method.upper(), path, each) for path, methods in specification["paths"].items()
            for method, each in methods.items() if isinstance(each, dict)}


def value_of(text: str) -> Any:
    """Anything that is not JSON is a string."""
    try:
        return json.loads(text)
    except ValueError:
        return text


def arguments_of(words: list[str]) -> dict[str, Any]:
    """Parses words of the form NAME=VALUE."""
    return {name: value_of(text) for name, _, text in (word.partition("=") for word in words)}


class Player:
    """Holds the variables and the connections of a scene."""

    def __init__(self, node: MeteredNode, size: int, operations: dict[str, tuple[str, str, dict[str, Any]]]) -> None:
        self.node, self.size, self.operations = node, size, operations
        self.client, self.parked = Client(node.port, timeout_s=600), ExitStack()
        self.variables: dict[str, object] = {"size": size, "last": f"{size - 1:06}", "tenth": size // 10}

    def close(self) -> None:
        """Closes all connections."""
        self.client.close()
        self.parked.close()

    def expand(self, words: tuple[str, ...], number: int = 0) -> list[str]:
        """Inserts the variables."""
        return [Template(word).substitute(self.variables, i=f"{number:06}", now=self.node.now_ms) for word in words]

    def remember(self, body: Any) -> None:
        """Outer fields replace inner ones, and later items earlier ones."""
        for each in body.values() if isinstance(body, dict) else body if isinstance(body, list) else ():
            self.remember(each)
        if isinstance(body, dict):
            self.variables |= {name: body[name] for name in REMEMBERED if body.get(name) is not None}

    def send(self, client: Client, words: list[str]) -> None:
        """Sends an operation on its own route."""
        method, path, _ = self.operations[words[0]]
        arguments, body = arguments_of(words[1:]), None
        path = re.sub(r"{(\w+)}", lambda match: quote(str(arguments.pop(match[1]))), path)
        if words[0] == "kv.put":
            body = arguments.pop("value")
        elif method not in ("GET", "DELETE"):
            body, arguments = json.dumps(arguments), {}
        query = urlencode({name: each if isinstance(each, str) else json.dumps(each) for name, each in arguments.items()})
        headers = HEADERS | {"Accept": "application/json, application/x-ndjson"}
        client.send(method, path + "?" * bool(query) + query, body, headers)

    def receive(self, client: Client, status: int = 0) -> int:
        """Returns the size of the response. That of a stream is what the node has sent when it is idle."""
        self.node.await_response(client.connection)
        response = client.connection.getresponse()
        if re.search("event-stream|ndjson", response.getheader("Content-Type", "")):
            self.node.settle()
            size = len(response.peek())
            client.close()
            return size
        data = response.read()
        assert response.status == status if status else response.status < 300, (response.status, data[:500])
        if data.startswith(b"{"):
            body = json.loads(data)
            failed = [each for each in body.get("responses", ()) if each.get("status", 0) >= 300]
            assert not failed, failed[0]
            self.remember(body)
        return len(data)

    def call(self, words: list[str]) -> int:
        """The operation may be preceded by its expected status."""
        status = int(words.pop(0)) if words[0].isdigit() else 0
        self.send(self.client, words)
        return self.receive(self.client, status)

    def call_etcd(self, method: str, words: list[str]) -> int:
        """Uses etcd's JSON gateway."""
        body = {name: base64.b64encode(each.encode()).decode() if name in ("key", "range_end", "value") else each
                for name, each in arguments_of(words).items()}
        with closing(Client(self.node.etcd_port, timeout_s=600)) as client:
            client.send("POST", f"/v3/{method}", body)
            return self.receive(client)

    def run_command(self, words: list[str], cost: Cost) -> None:
        """Runs coordd as a client."""
        with relay_to(self.node.port) as relay:
            words.insert(1, f"--endpoints=http://127.0.0.1:{relay.server_address[1]}")
            environment = {"PATH": "/usr/bin:/bin"}
            if "--" not in words:  # On the node's clock, a slow machine causes no timeout. A wrapper needs real time.
                environment |= preloading(self.node.preload) | {"LOCKSTEP_CONTROL": str(self.node.control)}
            if self.node.has_access_control:
                environment["COORDD_TOKEN_FILE"] = str(self.node.token_file)
            done = subprocess.run([binary(), *words], env=environment, cwd=self.node.directory, capture_output=True,
                                  stdin=subprocess.DEVNULL, timeout=600, check=False)
        assert done.returncode == 0 or (words[0] == "doctor" and done.stdout), done.stderr[-500:]
        files = [self.node.directory / word for word in words if word.startswith("file.")]
        cost.answer, cost.trips = len(done.stdout) + sum(each.stat().st_size for each in files), sum(relay.counts)

    def prepare(self, verb: str, words: tuple[str, ...]) -> None:
        """Performs a step that is not measured."""
        if verb == "do":
            self.perform(self.expand(words), Cost())
        elif verb == "let":
            self.variables |= dict(word.split("=", 1) for word in self.expand(words))
        elif verb == "unpark":
            self.parked.close()
        elif verb == "file":
            lines = [words[1]] + [self.expand(words[2:], number)[0] for number in range(self.size)]
            (self.node.directory / words[0]).write_text("".join(f"{line}\n" for line in lines if line))
        else:
            items = [self.expand(words[1:], number) for number in range(int(self.expand(words[:1])[0]))]
            (self.fill if verb == "fill" else self.park)(items)
        self.node.settle()

    def fill(self, items: list[list[str]]) -> None:
        """Sends the operations in batches."""
        for first in range(0, len(items), BATCH):
            requests = [{"op": each[0]} | arguments_of(each[1:]) for each in items[first:first + BATCH]]
            self.call(["node.batch", f"requests={json.dumps(requests)}"])

    def park(self, items: list[list[str]]) -> None:
        """Sends each operation on a new connection, and does not read the response."""
        for each in items:
            self.send(self.parked.enter_context(Client(self.node.port)), each)
        self.node.settle()
        self.node.pass_time(100)

    def perform(self, words: list[str], cost: Cost) -> None:
        """Performs a step that can be measured."""
        if words[0] == "coordd":
            self.run_command(words[1:], cost)
        elif words[0] == "pass":
            self.node.pass_time(int(words[1]))
        elif words[0] == "etcd":
            cost.answer = self.call_etcd(words[1], words[2:])
        else:
            cost.answer = self.call(words)

    def play(self, step: Step) -> Cost:
        """Returns zeros for a step that is not measured."""
        cost = Cost()
        try:
            if step.is_measured:
                cost.work = self.node.work(lambda: self.perform(self.expand(step.words), cost))
            else:
                self.prepare(step.words[0], step.words[1:])
        except AssertionError as error:
            raise AssertionError(f"{step.text}: {error}") from error
        return cost
