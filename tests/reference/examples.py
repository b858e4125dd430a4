"""Records an example of every operation from real nodes.

    python3 -m tests.reference.examples [OPERATION]...

updates the file. An example that differs only in incidental numbers is kept, unless its operation is named.
"""

import json
import sys
import tempfile
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import quote, urlencode

from tests.reference import example_scenarios
from tests.reference.example_values import normalized, without_incidental_numbers
from tests.support.cluster import Cluster
from tests.support.node import TOP, Node, read_response, until

FILE = TOP / "api/openapi/examples.json"
METRICS_LINES = 3


def operations_of(document):
    """Maps the name of each operation that has a path to its method, its path and its description."""
    return {operation["operationId"]: (method.upper(), path, operation)
            for path, methods in document["paths"].items() for method, operation in methods.items()}


def target(path, parameters):
    """Returns the path and the query string of a request."""
    query = {}
    for name, value in parameters.items():
        text = ",".join(value) if isinstance(value, list) else value if isinstance(value, str) else json.dumps(value)
        if f"{{{name}}}" in path:
            path = path.replace(f"{{{name}}}", quote(text))
        else:
            query[name] = text
    return path + ("?" + urlencode(query, safe="/:,", quote_via=quote) if query else "")


def first_event(response):
    """Returns the first server-sent event that is not a bookmark."""
    lines, skipping = [], False
    while not (lines and lines[-1].startswith("data:")):
        line = response.readline().decode()
        assert line, "the stream ended before its first event"
        if line.startswith("event: bookmark"):
            skipping = True
        if not skipping and line.startswith(("id:", "event:", "data:")):
            lines.append(line)
        skipping = skipping and line != "\n"
    return "".join(lines)


class Recorder:
    """Calls operations by name, and puts each argument where a reader would expect it."""

    def __init__(self, node, examples):
        self.node, self.examples = node, examples
        self.operations = operations_of(node.request("GET", "/v1/openapi.json")[2])

    def request(self, operation, arguments):
        method, path, _ = self.operations[operation]
        headers, body = arguments.pop("headers", None), arguments.pop("body", None)
        if operation == "kv.put":
            body = arguments.pop("value")
        parameters = {name: value for name, value in arguments.items() if method in ("GET", "DELETE") or f"{{{name}}}" in path}
        body = body or {name: value for name, value in arguments.items() if name not in parameters}
        return {key: value for key, value in (("parameters", parameters), ("headers", headers), ("request", body)) if value}

    def send(self, client, operation, request):
        method, path, _ = self.operations[operation]
        client.send(method, target(path, request.get("parameters", {})), request.get("request"), request.get("headers"))

    def exchange(self, operation, request):
        with self.node.client() as client:
            self.send(client, operation, request)
            response = client.connection.getresponse()
            kind = response.getheader("Content-Type") or ""
            body = first_event(response) if kind.startswith("text/event-stream") else read_response(response)[2]
        if operation == "node.metrics":
            body = "".join(body.splitlines(keepends=True)[:METRICS_LINES])
        shown = body != "" and kind != "application/octet-stream"
        return request | {"status": response.status} | ({"response": body} if shown else {})

    def successful(self, operation, arguments):
        """Repeats the request while the node reports a temporary problem, as it can on a busy machine."""
        request = self.request(operation, arguments)

        def attempt():
            example = self.exchange(operation, request)
            return example if example["status"] not in (503, 504) else None

        example = until(attempt, f"{operation} gets a definite response", pause_s=0.05)
        assert example["status"] < 300, (operation, example)
        return example

    def call(self, operation, /, **arguments):
        return self.successful(operation, arguments).get("response")

    def show(self, operation, /, as_operation=None, **arguments):
        """`as_operation` names an operation without a path, which this request reaches through `operation`."""
        example = self.successful(operation, arguments)
        through = {"through": operation} if as_operation else {}
        self.examples[as_operation or operation] = through | normalized(operation, example)
        return example.get("response")

    def until(self, operation, condition, /, **arguments):
        def attempt():
            response = self.exchange(operation, self.request(operation, dict(arguments)))["response"]
            return response if condition(response) else None

        return until(attempt, f"{operation} shows the expected state", pause_s=0.02)

    @contextmanager
    def waiting(self, operation, /, **arguments):
        """Sends a request that waits, and reads its response after the block."""
        with self.node.client() as client:
            self.send(client, operation, self.request(operation, arguments))
            yield
            assert read_response(client.connection.getresponse())[0] < 300


def record(directory):
    examples = {}
    with Node(directory / "node", "--name", "n1") as node:
        recorder = Recorder(node, examples)
        for scenario in example_scenarios.ON_ONE_NODE:
            scenario(recorder)
    (directory / "cluster").mkdir()
    with Cluster(directory / "cluster", 3) as cluster:
        example_scenarios.membership(Recorder(cluster["n1"], examples), cluster)
    return dict(sorted(examples.items()))


def stored():
    return json.loads(FILE.read_text("utf-8"))


def updated(old, recorded):
    def is_current(name):
        return name in old and without_incidental_numbers(old[name]) == without_incidental_numbers(recorded[name])

    return {name: old[name] if is_current(name) else example for name, example in recorded.items()}


def main(*replaced):
    with tempfile.TemporaryDirectory() as directory:
        recorded = record(Path(directory))
    if unknown := set(replaced) - recorded.keys():
        sys.exit(f"no scenario records {', '.join(sorted(unknown))}")
    examples = updated({name: example for name, example in stored().items() if name not in replaced}, recorded)
    lines = [f"{json.dumps(name)}: {json.dumps(example)}" for name, example in examples.items()]
    FILE.write_text("{\n" + ",\n".join(lines) + "\n}\n", "utf-8")
    print(f"wrote {len(examples)} examples to {FILE}")


if __name__ == "__main__":
    main(*sys.argv[1:])
