"""Packs the static programs as the wheels and the npm archive of coordd-server. SOURCE_DATE_EPOCH dates the wheels."""

import argparse
import json
import os
import subprocess
import tempfile
from pathlib import Path

HERE = Path(__file__).resolve().parent
WHEEL_MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
NPM_MACHINES = {"amd64": "x64", "arm64": "arm64"}
DOCUMENTS = "LICENSE", "THIRD-PARTY-NOTICES.txt", "coordd.cdx.json"


def pack(files: dict[str, bytes], *command: str | Path) -> None:
    """Runs the command in a temporary directory that holds the files."""
    with tempfile.TemporaryDirectory() as directory:
        for name, content in files.items():
            path = Path(directory, name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
            path.chmod(0o755 if path.stem == "coordd" else 0o644)
        subprocess.run(command, cwd=directory, stdout=subprocess.DEVNULL, check=True)


def write_wheel(output: Path, version: str, architecture: str, folder: Path) -> None:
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
    pack(files, "/usr/bin/python3", "-m", "wheel", "pack", "--dest-dir", output, ".")


def write_npm_archive(output: Path, version: str, folders: dict[str, Path]) -> None:
    files = {name: (HERE / "npm" / name).read_bytes() for name in ("README.md", "coordd.sh", "index.d.ts", "index.js")}
    manifest = json.loads((HERE / "npm/package.json").read_bytes()) | {"version": version}
    if url := os.environ.get("RELEASE_REPOSITORY"):  # See --repository in deploy/release.sh.
        manifest["repository"] = {"type": "git", "url": url}
    files["package.json"] = json.dumps(manifest, indent=2).encode() + b"\n"
    for architecture, folder in folders.items():
        files |= {f"linux-{NPM_MACHINES[architecture]}/{name}": (folder / name).read_bytes() for name in ("coordd", *DOCUMENTS)}
    pack(files, "npm", "pack", "--loglevel=error", "--no-update-notifier", "--pack-destination", output)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("output", type=lambda name: Path(name).resolve())
    parser.add_argument("version")
    parser.add_argument("folders", nargs="+", type=Path, help="the unpacked archives coordd-VERSION-linux-ARCH-static")
    options = parser.parse_args()
    folders = {folder.name.split("-")[-2]: folder for folder in options.folders}
    for architecture, folder in folders.items():
        write_wheel(options.output, options.version, architecture, folder)
    write_npm_archive(options.output, options.version, folders)


if __name__ == "__main__":
    main()
