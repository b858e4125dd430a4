"""Servers that lose or script their responses, for tests of the command line."""

import contextlib
import http.server
import json
import shutil
import subprocess
import time

import pytest

from tests.support.node import Client


class Lossy(http.server.BaseHTTPRequestHandler):
    """Passes requests on to a node. Of each, the first answer is lost."""

    def answer(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with Client(self.server.node.port) as node:
            node.send(self.command, self.path, body, dict(self.headers))
            response = node.connection.getresponse()
            data = response.read()
        request = (self.command, self.path, self.headers.get("Idempotency-Key"))
        self.close_connection = True
        if request in self.server.seen:
            self.send_response(response.status)
            self.send_header("Coord-Node", "n1")
            self.send_header("Content-Length", str(len(data)))
            self.end_headers()
            self.wfile.write(data)
        self.server.seen.add(request)

    do_GET = do_POST = do_PUT = do_DELETE = answer

    def log_message(self, *_):
        pass


def from_node(status, body, **headers):
    return status, {"Coord-Node": "n1"} | headers, json.dumps(body).encode()


class Scripted(http.server.BaseHTTPRequestHandler):
    """Sends what `server.respond(path)` returns, or forwards the request to the node if that is None."""

    def respond(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.server.seen.append((time.monotonic(), self.path, self.headers))
        status, headers, data = self.server.respond(self.path) or self.forward(body)
        with contextlib.suppress(ConnectionError):
            self.send_response(status)
            for name, value in (headers | {"Content-Length": len(data)}).items():
                self.send_header(name, str(value))
            self.end_headers()
            self.wfile.write(data)

    def forward(self, body):
        with Client(self.server.node.port) as node:
            node.send(self.command, self.path, body, dict(self.headers))
            response = node.connection.getresponse()
            return response.status, {"Coord-Node": response.headers["Coord-Node"]}, response.read()

    do_GET = do_POST = do_PUT = do_DELETE = respond

    def log_message(self, *_):
        pass


def need_namespaces(*flags):
    if not shutil.which("unshare") or subprocess.run(["unshare", *flags, "true"], check=False).returncode:
        pytest.skip("cannot create namespaces")
