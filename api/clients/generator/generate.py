#!/usr/bin/env python3
"""Regenerates the tables and types of all client libraries from the OpenAPI specification of a coordd binary."""

import argparse
import http.client
import importlib
import json
import os
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

import openapi

HERE = Path(__file__).resolve().parent
START_LIMIT_S = 120


def download(socket_path: str) -> Any:
    """Returns None while the node is not serving yet."""
    with socket.socket(socket.AF_UNIX) as sock:
        if sock.connect_ex(socket_path) != 0:
            return None
        sock.settimeout(START_LIMIT_S)
        connection = http.client.HTTPConnection("localhost")
        connection.sock = sock
        connection.request("GET", "/v1/openapi.json")
        with connection.getresponse() as response:
            return json.load(response) if response.status == 200 else None


def specification(binary: Path) -> Any:
    """Starts a temporary node on a Unix socket and returns its specification."""
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
    with tempfile.TemporaryDirectory() as directory, open(f"{directory}/log", "w") as log:
        command = [str(binary.resolve()), "serve", "--data-dir", f"{directory}/data", "--listen", f"unix:{directory}/socket"]
        with subprocess.Popen(command, env=environment, stderr=log) as node:
            try:
                deadline = time.monotonic() + START_LIMIT_S
                while node.poll() is None and time.monotonic() < deadline:
                    if document := download(f"{directory}/socket"):
                        return document
                    time.sleep(0.02)
            finally:
                node.kill()
        sys.exit(f"{binary} did not start:\n{Path(log.name).read_text()}")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("binary", type=Path, help="the coordd program, for example build/coordd")
    parser.add_argument("--check", action="store_true", help="write nothing, and exit with status 1 if a file is stale")
    parser.add_argument("--output", type=Path, default=HERE.parent, help="the folder of the libraries (default: api/clients)")
    options = parser.parse_args()
    api = openapi.read(specification(options.binary))
    stale = False
    for emitter in sorted(HERE.glob("emit_*.py")):
        for name, text in importlib.import_module(emitter.stem).emit(api).items():
            path = options.output / name
            if path.is_file() and path.read_text(encoding="utf-8") == text:
                continue
            stale = True
            print(f"{name} is stale; run {parser.prog} without --check" if options.check else f"writing {name}")
            if not options.check:
                path.parent.mkdir(parents=True, exist_ok=True)
                path.write_text(text, encoding="utf-8")
    return int(stale and options.check)


if __name__ == "__main__":
    sys.exit(main())
