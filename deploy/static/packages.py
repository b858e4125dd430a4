"""Packs the static programs as the wheels and the npm archive of coordd-server. SOURCE_DATE_EPOCH is the time of their files."""

import argparse
import base64
import gzip
import hashlib
import io
import json
import os
import stat
import tarfile
import time
import zipfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
WHEEL_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
NPM_MACHINES = {"amd64": "x64", "arm64": "arm64"}
DOCUMENTS = "LICENSE", "THIRD-PARTY-NOTICES.txt", "coordd.cdx.json"


def mode_of(name: str) -> int:
    return 0o755 if Path(name).stem == "coordd" else 0o644


def record_line(name: str, content: bytes) -> str:
    digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
    return f"{name},sha256={digest},{len(content)}\n"


def write_wheel(output: Path, version: str, architecture: str, folder: Path, epoch: int) -> None:
    # The program needs no C library, so one wheel serves systems with glibc and with musl.
    platforms = [f"{system}_{WHEEL_MACHINES[architecture]}" for system in ("manylinux_2_17", "musllinux_1_1")]
    stem = f"coordd_server-{version}"
    summary = json.loads((HERE / "npm/package.json").read_bytes())["description"]
    metadata = (f"Metadata-Version: 2.1\nName: coordd-server\nVersion: {version}\nSummary: {summary}\nLicense: Apache-2.0\n"
                "Requires-Python: >=3.8\nClassifier: Typing :: Typed\nDescription-Content-Type: text/markdown\n\n")
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    files = {
        "coordd_server/__init__.py": (HERE / "python/coordd_server/__init__.py").read_bytes(),
        "coordd_server/py.typed": b"",
        f"{stem}.data/scripts/coordd": (folder / "coordd").read_bytes(),
        **{f"{stem}.dist-info/{name}": (folder / name).read_bytes() for name in DOCUMENTS},
        f"{stem}.dist-info/METADATA": metadata.encode() + (HERE / "python/README.md").read_bytes(),
        f"{stem}.dist-info/WHEEL": f"Wheel-Version: 1.0\nGenerator: coordd\nRoot-Is-Purelib: false\n{tags}".encode(),
    }
    record = f"{stem}.dist-info/RECORD"
    files[record] = ("".join(record_line(*file) for file in files.items()) + f"{record},,\n").encode()
    with zipfile.ZipFile(output / f"{stem}-py3-none-{'.'.join(platforms)}.whl", "w") as wheel:
        for name, content in files.items():
            entry = zipfile.ZipInfo(name, time.gmtime(epoch)[:6])
            entry.external_attr = (stat.S_IFREG | mode_of(name)) << 16
            wheel.writestr(entry, content, zipfile.ZIP_DEFLATED)


def write_npm_archive(output: Path, version: str, folders: dict[str, Path], epoch: int) -> None:
    files = {name: (HERE / "npm" / name).read_bytes() for name in ("README.md", "coordd.sh", "index.d.ts", "index.js")}
    manifest = json.loads((HERE / "npm/package.json").read_bytes()) | {"version": version}
    files["package.json"] = json.dumps(manifest, indent=2).encode() + b"\n"
    for architecture, folder in folders.items():
        files |= {f"linux-{NPM_MACHINES[architecture]}/{name}": (folder / name).read_bytes() for name in ("coordd", *DOCUMENTS)}
    packed = io.BytesIO()
    with tarfile.open(fileobj=packed, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(f"package/{name}")
            entry.size, entry.mode, entry.mtime = len(content), mode_of(name), epoch
            archive.addfile(entry, io.BytesIO(content))
    (output / f"coordd-server-{version}.tgz").write_bytes(gzip.compress(packed.getvalue(), 6, mtime=0))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=Path)
    parser.add_argument("version")
    parser.add_argument("folders", nargs="+", type=Path, help="the unpacked archives coordd-VERSION-linux-ARCH-static")
    options = parser.parse_args()
    epoch = int(os.environ.get("SOURCE_DATE_EPOCH", time.time()))
    folders = {folder.name.split("-")[-2]: folder for folder in options.folders}
    for architecture, folder in folders.items():
        write_wheel(options.output, options.version, architecture, folder, epoch)
    write_npm_archive(options.output, options.version, folders, epoch)


if __name__ == "__main__":
    main()
