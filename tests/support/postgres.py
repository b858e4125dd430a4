"""A temporary PostgreSQL server on loopback."""

import contextlib
import os
import pwd
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from tests.support.cluster import free_ports
from tests.support.node import until

POSTGRES = max(Path("/usr/lib/postgresql").glob("*/bin/postgres"), default=None)
NOBODY = pwd.getpwnam("nobody")  # PostgreSQL does not run as root.
OWNER: dict[str, Any] = {"user": NOBODY.pw_uid, "group": NOBODY.pw_gid, "extra_groups": []} if os.getuid() == 0 else {}


@contextlib.contextmanager
def postgres_server() -> Iterator[str]:
    """Yields the connection string of the superuser, without a database."""
    assert POSTGRES
    # Only their owner can enter pytest's directories, or the TMPDIR of tests/run.sh.
    with tempfile.TemporaryDirectory(dir="/tmp") as data:
        os.chown(data, OWNER.get("user", -1), -1)
        subprocess.run([POSTGRES.with_name("initdb"), "--no-sync", "--auth=trust", "--username=postgres", "--no-locale",
                        "--encoding=UTF8", data], cwd=data, stdout=subprocess.DEVNULL, check=True, **OWNER)
        port, = free_ports(1)
        address = f"host=127.0.0.1 port={port} user=postgres"
        with subprocess.Popen([POSTGRES, "-D", data, "-F", "-h", "127.0.0.1", "-p", str(port), "-k", ""],
                              cwd=data, **OWNER) as server:
            try:
                until(lambda: subprocess.call([POSTGRES.with_name("pg_isready"), "-qd", address]) == 0,
                      "PostgreSQL is ready", pause_s=0.1)
                yield address
            finally:
                server.send_signal(signal.SIGQUIT)
