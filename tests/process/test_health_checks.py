"""Health checks of ordinary services: redirects, virtual hosts, slow starts, and the reason for a failure."""

import http.server
import ssl
import subprocess
import threading
from pathlib import Path
from typing import Callable, Iterator, Optional

import pytest

from tests.support.authority import Authority
from tests.support.client import ended, lines
from tests.support.node import Node, until
from tests.support.wrappers import get

Start = Callable[..., subprocess.Popen[str]]
MEMBER = "/v1/groups/web/members/a"
DOWN = "HTTP status 503 after a redirect: db down"


class Handler(http.server.BaseHTTPRequestHandler):
    """/STATUS?LOCATION selects the response. /private fails only for a client that sends its key."""

    def do_GET(self) -> None:
        status, _, location = self.path[1:].partition("?")
        if status == "hang":
            self.rfile.read()
            return
        if status == "echo":
            self.wfile.write(f"HTTP/1.0 401 No\r\n\r\n{self.path} rejects {self.headers['Authorization']}".encode())
            return
        if status == "private":
            status = "503" if self.headers["Key"] == "a, b" else "401"
        self.send_response_only(int(status))
        self.send_header("Location", location.replace("HOST", self.headers["Host"]) or self.path)
        self.send_header("Content-Length", "8")
        self.end_headers()
        self.wfile.write(b"db\ndown\n")


@pytest.fixture
def serve() -> Iterator[Callable[..., int]]:
    servers = []

    def start(context: Optional[ssl.SSLContext] = None) -> int:
        servers.append(server := http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        if context:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        return server.server_port

    yield start
    for server in servers:
        server.shutdown()
        server.server_close()


def reason(node: Node, client: Start, *options: str, timeout: str = "1m", ca: str = "", output: bool = True) -> str:
    """Returns why the first check failed, or "" if it passed."""
    node.request("PUT", "/v1/groups/web?ttl=5m&suspect=1s&rise=1")
    options += ("--check-output",) if output else ()
    wrapper = client("member", "web", "a", "--check-timeout", timeout, *options, environment={"SSL_CERT_FILE": ca})

    def result() -> list[str]:
        member = get(node, MEMBER)
        text = member.get("health_reason") or ""
        return [text] if member.get("lease") and (text or member["health"] == "pass") and "not run yet" not in text else []

    text, = until(result, "the first result", pause_s=0.05)
    wrapper.terminate()
    assert ended(wrapper)[0] == 0
    return str(text)


def test_only_a_server_error_on_the_same_host_fails_a_redirect(node: Node, client: Start, serve: Callable[..., int]) -> None:
    port = serve()
    cases = {"404": "HTTP status 404: db down", "301?/302?/503": DOWN, f"307?http://127.0.0.1:{serve()}/503": DOWN,
             "301?/200": "", "302?/401": "", "302": "", "301?https://HOST/503": "", f"301?http://localhost:{port}/503": ""}
    assert {path: reason(node, client, "--check-http", f"http://127.0.0.1:{port}/{path}") for path in cases} == cases
    assert not reason(node, client, "--check-http", f"http://127.0.0.1:{port}/301?/hang", timeout="10s")


def test_headers_reach_only_the_checked_port(node: Node, client: Start, serve: Callable[..., int]) -> None:
    headers = "--check-header", "Host: shop.localhost", "--check-header", "Key: a, b"
    for host, expected in ("HOST", DOWN), (f"127.0.0.1:{serve()}", ""):
        assert reason(node, client, *headers, "--check-http", f"http://127.0.0.1:{serve()}/301?http://{host}/private") == expected


def test_credentials_in_an_error_page_are_masked(node: Node, client: Start, serve: Callable[..., int]) -> None:
    header, url = "Authorization: Bearer " + "0123456789" * 150, f"http://127.0.0.1:{serve()}/echo?key=abcdefgh"
    text = reason(node, client, "--check-header", header, "--check-http", url)
    assert text.rstrip("*") == "HTTP status 401: /echo?key=******** rejects Bearer "


def test_the_tls_name_is_verified(node: Node, client: Start, serve: Callable[..., int], tmp_path: Path) -> None:
    authority, context = Authority(tmp_path, "ca"), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*authority.certificate("shop.localhost"))
    check = "--check-http", f"https://127.0.0.1:{serve(context)}/301?/503", "--check-tls-name"
    assert reason(node, client, *check, "shop.localhost", ca=str(authority.ca)) == DOWN
    assert "certificate" in reason(node, client, *check, "other.localhost", ca=str(authority.ca))


def test_the_output_of_a_script_becomes_text(node: Node, client: Start) -> None:
    assert reason(node, client, "--check", r"printf '<b>&é\n\377\033\n'; sleep 1000 & exit 2") == "exit status 2: <b>&é ??"
    assert reason(node, client, "--check", "yes €€ | head -c 1000000 && exit 3").startswith("exit status 3: €€ €€")
    assert not reason(node, client, "--check", "head -c 1000000 /dev/zero")


def test_output_is_published_only_on_request(node: Node, client: Start, serve: Callable[..., int]) -> None:
    assert reason(node, client, "--check", "echo secret; exit 2", output=False) == "exit status 2"
    assert reason(node, client, "--check-http", f"http://127.0.0.1:{serve()}/503", output=False) == "HTTP status 503"
    assert not reason(node, client, "--check", "[ /dev/stdout -ef /dev/null ]", output=False)


def test_a_reason_lasts_until_the_next_report(node: Node) -> None:
    token = node.request("PUT", f"{MEMBER}?ttl=5m")[2]["token"]
    for query, expected in ("health=fail&health_reason=a", "a"), ("load=1", "a"), ("health=pass", None), ("health_reason=b", "b"):
        node.request("POST", f"{MEMBER}/heartbeat?token={token}&{query}")
        assert get(node, MEMBER)["health_reason"] == expected
    node.request("PUT", MEMBER)
    assert get(node, MEMBER)["health_reason"] is None


def test_the_start_period_ends_with_the_first_success(client: Start, tmp_path: Path) -> None:
    check = "--check", "echo >>runs; [ $(wc -l <runs) = 4 ]", "--check-timeout=1m", "--check-start-period=1h"
    code, _, said = ended(client("elect", "db", "--ttl=9s", *check, "--", "sleep", "1000"))
    assert code == 120 and "failed 2 times" in said and len(lines(tmp_path / "runs")) == 6


def test_invalid_options(client: Start) -> None:
    url = " --check-http=https://127.0.0.1"
    for options in ("--check-header=a:b", "--check-header=a" + url, "--check-header=a:" + url, "--check-tls-name=a",
                    "--check-tls-name=a:1" + url, "--check-start-period=1s", "--check-output", "--grace=soon"):
        code, _, said = ended(client("lock", "a", *options.split(), "--", "true"))
        assert code == 125 and options.partition("=")[0] in said
