"""Fills a coordd cluster with live activity to look at in the web console. Press Ctrl-C to stop."""

import argparse
import contextlib
import logging
import os
import random
import secrets
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
sys.path.insert(0, str(TOP / "api/clients/python"))  # This makes the demo work without installing the library.

import coordd  # noqa: E402
from activity import Shop  # noqa: E402


def free_ports(count: int) -> list[int]:
    """Chooses ports below the range that the kernel uses for outgoing connections."""
    ports: list[int] = []
    for port in random.sample(range(30000, 32768), 500):
        with socket.socket() as probe, contextlib.suppress(OSError):
            probe.bind(("127.0.0.1", port))
            ports.append(port)
        if len(ports) == count:
            return ports
    sys.exit("demo: there are not enough free ports between 30000 and 32767")


@contextlib.contextmanager
def temporary_cluster(program: str) -> Iterator[list[str]]:
    """Starts three nodes and yields their URLs. Afterwards it stops them and deletes their data."""
    ports = free_ports(6)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
    peers = {f"n{number + 1}": f"127.0.0.1:{port}" for number, port in enumerate(ports[3:])}
    with tempfile.TemporaryDirectory(prefix="coordd-demo-") as directory, contextlib.ExitStack() as nodes:
        secret = Path(directory, "secret")
        secret.touch(mode=0o600)
        secret.write_text(secrets.token_hex(32))
        for (name, peer), port in zip(peers.items(), ports):
            command = [program, "serve", "--name", name, "--data-dir", f"{directory}/{name}", "--listen", f"127.0.0.1:{port}",
                       "--peer-listen", peer, "--advertise-peer", peer, "--cluster-secret-file", str(secret),
                       "--log-level", "error", "--initial-cluster", ",".join(map("=".join, peers.items()))]
            # A separate session keeps Ctrl-C from reaching the nodes before the clients have stopped.
            node = subprocess.Popen(command, env=environment, stdout=subprocess.DEVNULL, start_new_session=True)
            nodes.enter_context(node)
            nodes.callback(node.kill)
            print(f"Node {name} listens on 127.0.0.1:{port} (pid {node.pid}).")
        urls = [f"http://127.0.0.1:{port}" for port in ports[:3]]
        if subprocess.run([program, "init", "--endpoints", urls[0], "--wait", "60s"], env=environment, check=False).returncode:
            sys.exit("demo: the nodes did not form a cluster")
        yield urls


def keep_running(client: Callable[[], object], stop: threading.Event) -> None:
    while not stop.is_set():
        try:
            client()
        except coordd.Error as error:  # For example, a user of the console has broken the client's lock.
            if not stop.wait(1):
                print(f"A client starts again after an error: {error}", file=sys.stderr)


def run(urls: list[str], shared: bool, stop: threading.Event) -> None:
    with coordd.Client(urls, timeout=60) as client:
        shop = Shop(client, "demo-" if shared else "", stop)
        shop.set_up()
        threads = [threading.Thread(target=keep_running, args=(each, stop), daemon=True) for each in shop.clients()]
        for thread in threads:
            thread.start()
        print(f"The console is at {urls[0].rstrip('/')}/ui/\nPress Ctrl-C to stop.", flush=True)
        while not stop.is_set():  # A signal does not always interrupt a wait, and its handler runs only afterwards.
            time.sleep(0.1)
        deadline = time.monotonic() + (60 if shared else 3)  # A temporary cluster may have lost its quorum.
        for thread in threads:
            thread.join(max(deadline - time.monotonic(), 0))
        if shared:
            shop.clean_up()


def main() -> None:
    built = TOP / "build/coordd"
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--endpoints", metavar="URL,...", help="use this cluster instead of starting three temporary nodes")
    parser.add_argument("--coordd", metavar="PROGRAM", default=str(built) if built.exists() else "coordd",
                        help="the program for the temporary nodes (default: %(default)s)")
    options = parser.parse_args()
    logging.getLogger("coordd").setLevel(logging.CRITICAL)  # The tasks that fail on purpose would fill the terminal.
    stop = threading.Event()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, lambda *_: stop.set())
    try:
        if options.endpoints:
            run(options.endpoints.split(","), True, stop)
        else:
            program = shutil.which(options.coordd) or sys.exit(f"demo: cannot find {options.coordd}; build it, or pass --coordd")
            with temporary_cluster(program) as urls:
                run(urls, False, stop)
    except (coordd.Error, ValueError) as error:
        sys.exit(f"demo: {error}")


if __name__ == "__main__":
    main()
