"""Writes a signed bundle of a release's Java files, which the owner uploads to Maven Central."""

import argparse
import hashlib
import re
import subprocess
import sys
import zipfile
from pathlib import Path
from xml.sax.saxutils import escape

HERE = Path(__file__).resolve().parent
LICENSE = "<name>Apache-2.0</name>"


def central_pom(pom: str, group: str, url: str) -> str:
    """Renames the group, also in the starter's dependency on the library, and adds the elements that Central requires."""
    url = escape(url.removesuffix("/").removesuffix(".git"))
    origin = f"""  <url>{url}</url>
  <scm>
    <url>{url}</url>
    <connection>scm:git:{url}.git</connection>
    <developerConnection>scm:git:{url}.git</developerConnection>
  </scm>
  <developers>
    <developer>
      <name>The coordd developers</name>
      <url>{url}</url>
    </developer>
  </developers>
"""
    return (pom.replace("<groupId>coordd</groupId>", f"<groupId>{group}</groupId>")
            .replace("  <licenses>\n", f"{origin}  <licenses>\n")
            .replace(LICENSE, f"{LICENSE}\n      <url>https://www.apache.org/licenses/LICENSE-2.0.txt</url>"))


def artifacts(release: Path, group: str, url: str) -> dict[str, bytes]:
    """Returns the files by their paths in a Maven repository."""
    files = {}
    for pom in sorted(release.glob("*.pom")):
        name, _, version = pom.stem.rpartition("-")
        stem = f"{group.replace('.', '/')}/{name}/{version}/{pom.stem}"
        files[f"{stem}.pom"] = central_pom(pom.read_text("utf-8"), group, url).encode()
        for suffix in ".jar", "-sources.jar", "-javadoc.jar":
            files[stem + suffix] = (release / f"{pom.stem}{suffix}").read_bytes()
    if not files:
        raise FileNotFoundError(f"{release} has no POM")
    return files


def write_bundle(path: Path, files: dict[str, bytes], key: str) -> None:
    sign = ["gpg", "--local-user", key, "--armor", "--detach-sign"]
    signatures = {name: subprocess.check_output(sign, input=content) for name, content in files.items()}
    with zipfile.ZipFile(path, "w", zipfile.ZIP_DEFLATED) as bundle:
        for name, content in files.items():
            bundle.writestr(name, content)
            bundle.writestr(f"{name}.asc", signatures[name])
            for algorithm in "md5", "sha1":
                bundle.writestr(f"{name}.{algorithm}", hashlib.new(algorithm, content).hexdigest())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("release", type=Path, help="the directory with all files of the release")
    parser.add_argument("bundle", type=Path, help="the ZIP file to write, outside that directory")
    parser.add_argument("--group", required=True, help="the group that Central has verified, such as io.github.OWNER")
    parser.add_argument("--url", required=True, help="the https address of the source repository")
    parser.add_argument("--key", required=True, help="the GnuPG key that signs the files")
    options = parser.parse_args()
    if not re.fullmatch(r"[\w-]+(\.[\w-]+)+", options.group, re.ASCII):
        parser.error(f"'{options.group}' is not a group such as io.github.OWNER")
    if not re.fullmatch(r"https://[^\s/]+/\S+", options.url):
        parser.error(f"'{options.url}' is not the https address of a repository")
    if options.bundle.resolve().is_relative_to(options.release.resolve()):
        parser.error("the bundle must be outside the directory of the release")
    if subprocess.call(["bash", HERE / "verify.sh", options.release]):
        sys.exit(f"central: the files in {options.release} do not match SHA256SUMS, so nothing was signed")
    try:
        write_bundle(options.bundle, artifacts(options.release, options.group, options.url), options.key)
    except (OSError, subprocess.CalledProcessError) as error:
        sys.exit(f"central: {error}")


if __name__ == "__main__":
    main()
