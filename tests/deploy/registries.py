"""Imitations of PyPI, the npm registry and a git host, in one server on loopback. Each requires TOKEN for an upload.

For trusted publishing, the server also issues the identity token of a GitHub workflow, which npm exchanges for TOKEN.
"""

import base64
import contextlib
import email.parser
import json
import os
import subprocess
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

TOKEN = "token-of-the-test"
REPOSITORY = "Team/Coordd"
RUNNER_TOKEN = "credential-of-the-runner"
# For a public repository, npm would have Sigstore sign a provenance statement, which nothing here imitates.
IDENTITY = "header." + base64.b64encode(b'{"repository_visibility": "private"}').decode() + ".signature"
Response = tuple[int, str, bytes]


def basic(user: str) -> str:
    return "Basic " + base64.b64encode(f"{user}:{TOKEN}".encode()).decode()


class Registries(ThreadingHTTPServer):
    def __init__(self, directory: Path) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url, self.directory = f"http://127.0.0.1:{self.server_port}", directory
        self.files: dict[str, bytes] = {}
        self.packages: dict[str, Any] = {}
        self.trusting: set[str] = set()  # The npm packages that trust the workflow.
        self.requests = 0
        self.git = directory / REPOSITORY
        subprocess.run(["git", "init", "--quiet", "--bare", self.git], check=True)

    def variables(self) -> dict[str, str]:
        """Directs twine, pip and npm here. A request to any other host goes to a proxy that rejects it."""
        return {"TWINE_REPOSITORY_URL": f"{self.url}/legacy/", "PIP_INDEX_URL": f"{self.url}/simple/",
                "npm_config_registry": f"{self.url}/npm/", "https_proxy": self.url, "no_proxy": "127.0.0.1",
                "GITHUB_SERVER_URL": "https://github.com", "GITHUB_REPOSITORY": REPOSITORY}

    def identity_variables(self) -> dict[str, str]:
        """Returns what GitHub sets in a job that has the permission id-token: write."""
        return {"GITHUB_ACTIONS": "true", "ACTIONS_ID_TOKEN_REQUEST_URL": f"{self.url}/identity/token",
                "ACTIONS_ID_TOKEN_REQUEST_TOKEN": RUNNER_TOKEN}

    def git_config(self) -> str:
        return f'[url "{self.url}/git/"]\ninsteadOf = https://github.com/\n'


class Handler(BaseHTTPRequestHandler):
    server: Registries

    def pypi_upload(self, body: bytes) -> Response:
        if self.headers["Authorization"] != basic("__token__"):
            return 403, "text/plain", b""
        form = email.parser.BytesParser().parsebytes(f"Content-Type: {self.headers['Content-Type']}\r\n\r\n".encode() + body)
        ((name, content),) = [(name, part.get_payload(decode=True)) for part in form.walk() if (name := part.get_filename())]
        if name in self.server.files:
            return 409, "text/plain", b""
        self.server.files[name] = content
        return 200, "text/plain", b""

    def issue(self, credential: str, field: str, token: str) -> Response:
        if self.headers["Authorization"] != f"Bearer {credential}":
            return 403, "application/json", b"{}"
        return 200, "application/json", json.dumps({field: token}).encode()

    def npm(self, name: str, body: bytes) -> Response:
        packages = self.server.packages
        if self.command == "GET":
            return 200 if name in packages else 404, "application/json", json.dumps(packages.get(name, {})).encode()
        if self.headers["Authorization"] != f"Bearer {TOKEN}" or name in packages:
            return 403, "application/json", b"{}"
        package = json.loads(body)
        urls = [version.get("repository", {}).get("url") for version in package["versions"].values()]
        if urls != [f"git+https://github.com/{REPOSITORY}.git"]:
            return 422, "application/json", b'{"error": "repository.url does not match the repository of the workflow"}'
        packages[name] = package
        ((file, attachment),) = packages[name].pop("_attachments").items()
        self.server.files[file] = base64.b64decode(attachment["data"])
        for version in packages[name]["versions"].values():
            version["dist"]["tarball"] = f"{self.server.url}/npm/{name}/-/{file}"  # npm 12 fetches no other URLs.
        return 200, "application/json", b"{}"

    def git(self, path: str, body: bytes) -> Response:
        if "receive-pack" in path and self.headers["Authorization"] != basic("x-access-token"):
            return 403, "text/plain", b""
        path, _, query = path.partition("?")
        variables = {"PATH": os.environ["PATH"], "GIT_PROJECT_ROOT": str(self.server.directory), "GIT_HTTP_EXPORT_ALL": "1",
                     "REMOTE_USER": "test", "REQUEST_METHOD": self.command, "PATH_INFO": f"/{path}", "QUERY_STRING": query,
                     "CONTENT_TYPE": self.headers.get("Content-Type", "")}
        head, _, content = subprocess.check_output(["git", "http-backend"], input=body, env=variables).partition(b"\r\n\r\n")
        return 200, email.parser.BytesParser().parsebytes(head).get_content_type(), content

    def execute(self, body: bytes) -> Response:
        _, service, rest = self.path.split("/", 2)
        if service == "simple":
            prefix = rest.strip("/").replace("-", "_") + "-"
            links = [f'<a href="/files/{name}">{name}</a>' for name in self.server.files if name.startswith(prefix)]
            return 200, "text/html", ("<!DOCTYPE html>" + "".join(link for link in links if ".whl" in link)).encode()
        if service == "files" or (service == "npm" and "/-/" in rest):
            return 200, "application/octet-stream", self.server.files[rest.split("/")[-1]]
        if service == "identity":
            return self.issue(RUNNER_TOKEN, "value", IDENTITY)
        if service == "-":
            trusts = rest.removeprefix("npm/v1/oidc/token/exchange/package/") in self.server.trusting
            return self.issue(IDENTITY, "token", TOKEN) if trusts else (404, "application/json", b"{}")
        if service == "legacy":
            return self.pypi_upload(body)
        return self.npm(rest, body) if service == "npm" else self.git(rest, body)

    def respond(self) -> None:
        self.server.requests += 1
        status, kind, body = self.execute(self.rfile.read(int(self.headers.get("Content-Length", 0))))
        self.send_response(status)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PUT = respond


@contextlib.contextmanager
def serving(directory: Path) -> Iterator[Registries]:
    with Registries(directory) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        try:
            yield server
        finally:
            server.shutdown()
