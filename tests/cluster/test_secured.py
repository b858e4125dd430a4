"""The lines of api/guide/secured-cluster.md, as they stand."""

import os
import subprocess
from pathlib import Path

from tests.cluster.test_operations import free_decades
from tests.support.node import TOP, binary

PAGE = Path(TOP) / "api" / "guide" / "secured-cluster.md"


def test_every_line_runs(tmp_path):
    http, peers = free_decades()
    lines = "\n".join(line[4:] for line in PAGE.read_text().splitlines() if line.startswith("    "))
    lines = lines.replace(":744", f":{http}").replace(":741", f":{peers}")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COORDD_")}
    environment["PATH"] = f"{Path(binary()).resolve().parent}:{environment['PATH']}"
    script = """set -e -o pipefail
trap 'kill -9 $(jobs -p) 2>/dev/null || true' EXIT
curl() { command curl -fsS "$@"; }
""" + lines
    done = subprocess.run(["bash", "-c", script], cwd=tmp_path, env=environment, capture_output=True, text=True, timeout=120)
    logs = "".join(log.read_text() for log in tmp_path.glob("log-*"))
    assert done.returncode == 0, done.stdout + done.stderr + logs
    assert "still one at a time" in done.stdout and "may not use /kv/greeting" in done.stderr
    assert "may be able to join" not in logs and "will reject" not in logs and "does not trust" not in logs
    # Python 3.13 verifies certificates as strictly as this.
    for ca, certificate in ("node-cas.pem", "n1.pem"), ("client-cas.pem", "builder.pem"):
        subprocess.run(["openssl", "verify", "-x509_strict", "-CAfile", ca, certificate], cwd=tmp_path, check=True)
