"""Builds container images from local files, in the format of `docker save`."""

import hashlib
import io
import json
import re
import shutil
import tarfile
from pathlib import Path

from tests.etcd.programs.program import run

# Debian's slim image, on which deploy/Dockerfile builds, has all of these.
TOOLS = "bash", "cat", "find", "getent", "ls", "mkdir", "mv", "rm", "sh", "sha256sum", "sleep", "sync", "timeout"
CURL = "/lib/x86_64-linux-gnu/libcurl.so.4"  # coordd loads it on demand.
NODE = {"User": "7400:7400", "WorkingDir": "/data", "Entrypoint": ["coordd"], "Cmd": ["serve"],
        "Env": ["PATH=/usr/bin", "COORDD_DATA_DIR=/data", "COORDD_LISTEN=:7400", "COORD_GENERATE_ADMIN_TOKEN=1",
                "COORDD_HEARTBEAT_MS=500", "COORDD_ELECTION_TIMEOUT_MS=3s"]}  # Emulated nodes often stall for a second.


def archive(files: dict[str, bytes]) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as tar:
        for name, data in files.items():
            entry = tarfile.TarInfo(name.lstrip("/"))
            entry.size, entry.mode = len(data), 0o755
            tar.addfile(entry, io.BytesIO(data))
    return content.getvalue()


def build(servers: dict[str, str], directory: Path) -> bytes:
    """Returns the sandbox image, and one image for each tag and coordd binary in `servers`."""
    tools = {f"/usr/bin/{name}": str(shutil.which(name)) for name in TOOLS} | {CURL: CURL}
    libraries = {path: path for path in re.findall(r"(/\S+) \(0x", run("ldd", *tools.values(), *servers.values()))}
    files: dict[str, bytes] = {}

    def add(content: bytes) -> str:
        digest = hashlib.sha256(content).hexdigest()
        files[digest] = content
        return digest

    def image(name: str, config: object, *layers: str) -> object:
        description = {"architecture": "amd64", "os": "linux", "config": config,
                       "rootfs": {"type": "layers", "diff_ids": [f"sha256:{layer}" for layer in layers]}}
        return {"Config": add(json.dumps(description).encode()), "RepoTags": [f"test.invalid/{name}"], "Layers": layers}

    base = add(archive({name: Path(path).read_bytes() for name, path in (tools | libraries).items()}
                       | {"/bin/sh": Path("/bin/sh").read_bytes()}))
    manifest = [image("pause:1", {"Entrypoint": ["/usr/bin/sleep", "infinity"]}, base)]
    for tag, server in servers.items():
        run("strip", "-o", directory / "stripped", server)
        layer = add(archive({"/usr/bin/coordd": (directory / "stripped").read_bytes()}))
        manifest.append(image(f"coordd:{tag}", NODE, base, layer))
    return archive(files | {"manifest.json": json.dumps(manifest).encode()})
