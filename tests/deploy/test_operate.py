"""Interrupts and misuses operate.sh. A script imitates kubectl, and a directory imitates each volume."""

import os
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.support.access import ADMIN
from tests.support.admin import admin_token_flags
from tests.support.node import TOP, Node, binary

KUBECTL = r'''#!/usr/bin/env bash
case "$*" in
*.spec.replicas*) echo 3 ;;
*.initContainers*) echo maintenance ;;
*.env*) echo COORDD_CLUSTER_SECRET_FILE ;;
"get configmap"*) cat state ;;
"patch configmap"*) grep -oE 'stopped|unfinished' <<<"$*" >state ;;
"patch --local"*) cat ;;
"create secret"*) cp "${5#--from-file=}" "$4" ;;
"apply --server-side"*) cat ;;
"create -f"*) cat; echo job/reader ;;
exec*)
    words=("${@:6}")
    words=("${words[@]//\/data/$2}")
    "${words[@]//\/backups/backups}" && [[ $* != *"$DISCONNECT_AFTER"* ]]
    ;;
esac
'''


@pytest.fixture(autouse=True)
def stopped_cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("PATH", f"{tmp_path}:{Path(binary()).resolve().parent}:{os.environ['PATH']}")
    monkeypatch.chdir(tmp_path)
    Path("kubectl").write_text(KUBECTL, "ascii")
    Path("kubectl").chmod(0o755)
    Path("state").write_text("stopped", "ascii")
    for volume in "coordd-0", "coordd-1", "coordd-2", "backups":
        Path(volume).mkdir()


def operate(*words: str, fails: bool = False, disconnect_after: str = "never") -> str:
    done = subprocess.run(["bash", TOP / "deploy/kubernetes/operate.sh", "coordd", *words], capture_output=True, text=True,
                          env=os.environ | {"DISCONNECT_AFTER": disconnect_after}, timeout=60, check=False)
    assert bool(done.returncode) == fails, done.stderr
    return done.stderr


@pytest.mark.parametrize("step", ["coordd recover", "coordd-0 -c maintenance -- sh -ec"])
def test_an_interrupted_recovery_cannot_start_two_clusters(tmp_path: Path, step: str) -> None:
    with Node(tmp_path / "node"):
        pass
    for volume in "coordd-1", "coordd-2":
        shutil.copytree("node/data", volume, dirs_exist_ok=True)
    operate("recover", "coordd-1", disconnect_after=step, fails=True)
    assert "holds no data" in operate("recover", "coordd-0", fails=True)
    assert "was interrupted" in operate("start", fails=True)
    operate("recover", "coordd-1")
    operate("start")
    assert list(Path("coordd-2").glob(".before-*/log")) and not Path("coordd-2/log").exists()
    assert Path("coordd-1/log").exists()


def test_the_old_cluster_starts_after_a_rejected_recovery() -> None:
    assert "holds no data" in operate("recover", "coordd-0", fails=True)
    assert "usage" in operate("recover", "coordd-0", "--help", fails=True)
    assert "needs the index" in operate("recover", "coordd-0", "--before", fails=True)
    operate("start")


def test_only_the_named_pod_loses_its_data() -> None:
    for volume in "coordd-1", "coordd-2":
        Path(volume, "log").mkdir()
    assert "is not one of the pods" in operate("move-away", "backups", fails=True)
    operate("move-away", "coordd-2")
    assert Path("coordd-1/log").exists() and list(Path("coordd-2").glob(".before-*/log")) and not Path("coordd-2/log").exists()


def test_the_backup_of_a_recreated_cluster_is_not_the_default() -> None:
    for age, name in enumerate(["aa-2", "aa-1"]):
        Path(f"backups/coordd-{name}.backup").write_text(name, "ascii")
        os.utime(f"backups/coordd-{name}.backup", (0, 1000 - age))
    operate("download", "newest")
    Path("backups/coordd-bb-3.backup").touch()
    assert "several clusters" in operate("download", "chosen", fails=True)
    operate("download", "chosen", "coordd-aa-1.backup")
    assert [Path(name).read_text("ascii") for name in ("newest", "chosen")] == ["aa-2", "aa-1"]


def test_no_rotation_starts_on_nodes_that_accept_only_one_secret() -> None:
    assert "first apply the current chart" in operate("rotate", "accept", "new", fails=True)


def test_the_token_for_prometheus_reads_only_the_metrics(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    def status(token: str, path: str) -> int:
        return int(node.request("GET", path, None, {"Authorization": f"Bearer {token}"})[0])

    with Node(tmp_path / "node", *admin_token_flags(tmp_path, ADMIN)) as node:
        monkeypatch.setenv("COORDD_ENDPOINTS", f"http://127.0.0.1:{node.port}")
        operate("metrics-token", "scraper", fails=True)
        assert not Path("scraper").exists()
        monkeypatch.setenv("COORDD_ACCESS_TOKEN", ADMIN)
        first, second = (operate("metrics-token", "scraper") + Path("scraper").read_text("ascii") for _ in range(2))
        assert (status(first, "/v1/auth/me"), status(second, "/metrics"), status(second, "/v1/locks")) == (401, 200, 403)
