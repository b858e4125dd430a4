"""image.py FILES VERSION ARCHITECTURE=ROOT... writes the image archives of a release into the directory FILES.

One archive has all architectures, for a registry. Each architecture also has its own archive, for `docker load`.
Each image has two layers: a ROOT from image-root.sh, and the program with its documents from FILES."""

import gzip
import hashlib
import io
import json
import os
import sys
import tarfile
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = dict[str, Any]
MEDIA = "application/vnd.oci.image."
EPOCH = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
USER = 7400
SECOND = 10**9
CONFIG: Json = {  # It corresponds to the last stage of the Dockerfile.
    "User": f"{USER}:{USER}",
    "WorkingDir": "/data",
    "Env": ["PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "COORDD_DATA_DIR=/data", "COORDD_LISTEN=:7400",
            "COORD_GENERATE_ADMIN_TOKEN=1"],
    "Volumes": {"/data": {}},
    "ExposedPorts": {"7400/tcp": {}, "7401/tcp": {}},
    "Healthcheck": {"Test": ["CMD", "coordd", "health"], "Interval": 5 * SECOND, "Timeout": 5 * SECOND,
                    "StartPeriod": 60 * SECOND, "Retries": 3},
    "Entrypoint": ["coordd"],
    "Cmd": ["serve"],
}


def digest(content: bytes) -> str:
    return "sha256:" + hashlib.sha256(content).hexdigest()


def blob_path(content: bytes) -> str:
    return "blobs/" + digest(content).replace(":", "/")


def add_file(archive: tarfile.TarFile, name: str, content: bytes, mode: int = 0o644) -> None:
    entry = tarfile.TarInfo(name)
    entry.size, entry.mode, entry.mtime = len(content), mode, EPOCH
    archive.addfile(entry, io.BytesIO(content))


def add_directory(archive: tarfile.TarFile, name: str, mode: int, owner: int = 0) -> None:
    entry = tarfile.TarInfo(name)
    entry.type, entry.mode, entry.mtime, entry.uid, entry.gid = tarfile.DIRTYPE, mode, EPOCH, owner, owner
    archive.addfile(entry)


def add_blob(archive: tarfile.TarFile, kind: str, content: bytes) -> Json:
    """Returns the blob's descriptor."""
    add_file(archive, blob_path(content), content)
    return {"mediaType": MEDIA + kind, "digest": digest(content), "size": len(content)}


def document(kind: str, **fields: Any) -> bytes:
    return json.dumps({"schemaVersion": 2, "mediaType": MEDIA + kind, **fields}).encode()


def system_layer(root: Path) -> bytes:
    def normalize(entry: tarfile.TarInfo) -> tarfile.TarInfo:
        entry.uid, entry.gid, entry.uname, entry.gname, entry.mtime = 0, 0, "", "", EPOCH
        entry.mode &= 0o1777  # Nothing in the image needs setuid or setgid.
        return entry

    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as layer:
        for path in sorted(root.iterdir()):
            layer.add(path, path.name, filter=normalize)
    return content.getvalue()


def program_layer(files: Path, stem: str) -> bytes:
    content, documents = io.BytesIO(), "usr/share/doc/coordd"
    with tarfile.open(fileobj=content, mode="w") as layer, tarfile.open(files / f"{stem}.tar.gz") as released:
        for name in "data", "etc/coordd":  # New volumes take their owner and mode from these.
            add_directory(layer, name, 0o700, USER)
        add_directory(layer, documents, 0o755)
        for entry in released:
            if file := released.extractfile(entry):
                name = Path(entry.name).name
                add_file(layer, f"{'usr/bin' if name == 'coordd' else documents}/{name}", file.read(), entry.mode)
        for suffix in "cdx.json", "openvex.json":
            add_file(layer, f"{documents}/coordd.{suffix}", (files / f"{stem}.{suffix}").read_bytes())
    return content.getvalue()


@dataclass
class Image:
    architecture: str
    config: bytes
    layers: list[bytes]  # compressed


def build_image(version: str, architecture: str, layers: list[bytes]) -> Image:
    labels = {"org.opencontainers.image.title": "coordd", "org.opencontainers.image.version": version}
    config: Json = {"architecture": architecture, "os": "linux",
                    "created": time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(EPOCH)), "config": {**CONFIG, "Labels": labels},
                    "rootfs": {"type": "layers", "diff_ids": list(map(digest, layers))}}
    return Image(architecture, json.dumps(config).encode(), [gzip.compress(each, 6, mtime=0) for each in layers])


def add_image(archive: tarfile.TarFile, image: Image) -> Json:
    manifest = document("manifest.v1+json", config=add_blob(archive, "config.v1+json", image.config),
                        layers=[add_blob(archive, "layer.v1.tar+gzip", each) for each in image.layers])
    return add_blob(archive, "manifest.v1+json", manifest) | {"platform": {"architecture": image.architecture, "os": "linux"}}


def docker_manifest(version: str, images: list[Image]) -> bytes:
    """Docker's classic image store reads only this file, in which a name can refer to only one architecture."""
    return json.dumps([{"Config": blob_path(image.config), "Layers": list(map(blob_path, image.layers)),
                        "RepoTags": [f"coordd:{version}" if len(images) == 1 else f"coordd:{version}-{image.architecture}"]}
                       for image in images]).encode()


def write_archive(path: Path, version: str, images: list[Image]) -> None:
    with tarfile.open(path, "w") as archive:
        add_file(archive, "oci-layout", b'{"imageLayoutVersion": "1.0.0"}')
        for name in "blobs", "blobs/sha256":
            add_directory(archive, name, 0o755)
        manifests = [add_image(archive, image) for image in images]
        index = add_blob(archive, "index.v1+json", document("index.v1+json", manifests=manifests))
        # Docker's containerd store expands the short name coordd to this one, and finds the image under no other.
        index["annotations"] = {"org.opencontainers.image.ref.name": version,
                                "io.containerd.image.name": f"docker.io/library/coordd:{version}"}
        add_file(archive, "index.json", document("index.v1+json", manifests=[index]))
        add_file(archive, "manifest.json", docker_manifest(version, images))


def main(files: Path, version: str, roots: list[str]) -> None:
    images = []
    for architecture, root in (each.split("=", 1) for each in roots):
        layers = [system_layer(Path(root)), program_layer(files, f"coordd-{version}-linux-{architecture}")]
        images.append(build_image(version, architecture, layers))
        write_archive(files / f"coordd-{version}-image-{architecture}.tar", version, images[-1:])
    write_archive(files / f"coordd-{version}-image.oci.tar", version, images)


if __name__ == "__main__":
    if len(sys.argv) < 4:
        sys.exit(__doc__)
    main(Path(sys.argv[1]), sys.argv[2], sys.argv[3:])
