"""Commands report errors in the terms of the command line, not those of HTTP."""

import http.server
import json
import re
import threading

import pytest

from tests.support.client import ended
from tests.support.node import TOP

FOR_HTTP_CLIENTS = re.compile(r"header|response|Retry-After|retry_after_ms|Idempotency-Key|set wait|another node|curl|"
                              r"query string|percent-encode|%2F", re.IGNORECASE)


@pytest.mark.parametrize("command, grant, message", [
    ("lock", "locks/job/acquire?owner=ann", "the lock job, which is held by ann"),
    ("lock", "locks/job/acquire?wait=0s", "the lock job, which is held by another client"),
    ("elect", "elections/job/campaign?candidate=ann", "the leadership of job, which is held by ann"),
    ("once", "once/job/begin?owner=ann", "the job job: work is in progress")])
def test_an_expired_wait_names_the_obstacle(node, client, command, grant, message):
    assert node.request("POST", f"/v1/{grant}&ttl=1h")[0] == 201
    code, _, said = ended(client(command, "job", "--wait", "0s", "--", "true"))
    assert (code, said) == (124, f"coordd {command}: --wait expired while waiting for {message}\n")


def test_common_errors(node, client):
    assert node.request("PUT", "/v1/guards/safe/?lock=job")[0] == 201
    for arguments, expected_code, message in [
            (["get", "none"], 1, "key not found\n"),
            (["put", "none", "1", "--if-exists"], 1, "precondition failed\n"),
            (["put", "safe/a", "1"], 1, "with --fence\n"),
            (["put", "a", "1", "--if-match", "new"], 2, "put: --if-match must be "),
            (["put", "a", "1", "--fence", "job"], 2,
             "put: --fence must be NAME:TOKEN, such as LOCK:TOKEN or task/QUEUE/ID:TOKEN\n"),
            (["put", "a", "1", "--if-exists", "--if-none-match"], 2, "--if-none-match requires a missing key, but --if-match"),
            (["lock", "job", "--mode", "semaphore", "--", "true"], 125, "required with --mode semaphore"),
            (["lock", "job", "--priority", "300", "--", "true"], 125, "lock: --priority must be "),
            (["lock", "job", "--ttl", "1ms", "--", "true"], 125, "lock: --ttl must be "),
            (["call", "lock.acquire", "job", "priority=300"], 2, "acquire: priority must be ")]:
        code, _, said = ended(client(*arguments))
        assert code == expected_code and message in said, said


def test_a_name_that_looks_like_a_parameter_is_printed_unchanged(client):
    name = "if_match-if_exists-Coord-Fence"
    code, _, said = ended(client("put", "a", "1", "--fence", f"{name}:7"))
    assert code == 1 and f"the lock {name};" in said, said


class Rejecting(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        body = json.dumps(self.server.problem).encode()
        self.send_response(self.server.problem["status"])
        self.send_header("Coord-Node", "n1")
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *arguments):
        pass


def general_problems():
    """Yields each error of the reference, with the detail that a node sends if it has no specific one."""
    reference = (TOP / "api/guide/reference/errors.md").read_text()
    for code, status, title, action in re.findall(
            r"(?ms)^#+ `?(\w+)`?\n\nHTTP (\d+),[^\n]* Title: ([^\n]*)\.\n.*?^\*\*What to do:\*\* (.*?)\.\n\n", reference + "\n"):
        if int(status) >= 400 and "`detail`" not in action and "](" not in action:
            yield {"code": code, "status": int(status), "title": title, "detail": f"{title}; {action.replace('`', '')}"}


def test_no_general_advice_for_http_clients_is_printed(run):
    problems = [problem for problem in general_problems() if FOR_HTTP_CLIENTS.search(problem["detail"])]
    assert {"lock_held", "overloaded"} <= {problem["code"] for problem in problems}
    problems.append({"code": "unauthenticated", "status": 401, "title": "authentication required",
                     "detail": "authentication required for this request; send the header Authorization: Bearer TOKEN"})
    with http.server.HTTPServer(("127.0.0.1", 0), Rejecting) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            for problem in problems:
                server.problem = problem
                _, said = run("health", "--endpoints", f"http://127.0.0.1:{server.server_port}")  # It never retries.
                _, title, advice = said.partition(problem["title"])
                assert title and not FOR_HTTP_CLIENTS.search(advice), said
        finally:
            server.shutdown()
