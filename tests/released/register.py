"""Registers the commit that is checked out as a release, writes its fixtures, and retires those of the previous release.

    /usr/bin/python3 -m tests.released.register BUILD
"""

import json
import lzma
import subprocess
import sys
from pathlib import Path

from tests.released import entries, formats, life
from tests.released.tree import HERE, LAST, releases
from tests.support.node import TOP
from tests.support.releases import SHIPPED_LEVEL


def retire(release: Path) -> None:
    """Deletes what describes the release's programs. Its data stays."""
    for path in release / "openapi.json.xz", release / "removed.txt", *release.glob("*.patch"):
        path.unlink(missing_ok=True)
    facts = json.loads((release / "life.json").read_text())
    del facts["flags"], facts["metrics"]
    (release / "life.json").write_text(json.dumps(facts, indent=1) + "\n")


def main(directory: str) -> str | int:
    build, commit = Path(directory).resolve(), subprocess.check_output(["git", "-C", TOP, "rev-parse", "HEAD"], text=True)[:8]
    if len(releases()) + 1 != SHIPPED_LEVEL:
        return f"the next release must have level {len(releases()) + 1}, but this commit has level {SHIPPED_LEVEL}"
    subprocess.run(["cmake", "--build", build], check=True)
    life.make(build / "coordd", HERE / commit)
    lines = formats.describe(build / "tests/released/formats", SHIPPED_LEVEL)
    (HERE / commit / "formats.txt").write_text("".join(f"{line}\n" for line in sorted(lines)))
    (HERE / commit / "entries.xz").write_bytes(lzma.compress(entries.encoded(entries.sample(build, SHIPPED_LEVEL))))
    with open(HERE / "versions.txt", "a") as file:
        file.write(f"{commit}\n")
    retire(LAST)
    return 0


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
