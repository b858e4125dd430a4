"""The measured cost of each test. This command rewrites tests/costs.txt from the reports of a run:

    python3 -m tests.runner.costs build/reports/{lint,quick,full}
"""

import re
import sys
import xml.etree.ElementTree as xml
from pathlib import Path
from typing import NamedTuple

FILE = Path(__file__).resolve().parents[1] / "costs.txt"
HEAD = "# The elapsed and the CPU seconds of each test, except for short computations. runner/costs.py writes this file.\n"
# A test that runs under this command ends its output with the CPU time of all its processes.
MEASURE = ["bash", "-c", 'TIMEFORMAT="CPU seconds: %U %S"; time "$@"', "bash"]
MEASURED = re.compile(r"CPU seconds: (\S+) (\S+)\s*\Z")


class Cost(NamedTuple):
    seconds: float
    cpu_seconds: float


def read() -> dict[str, Cost]:
    rows = [line.split() for line in FILE.read_text("utf-8").splitlines() if line.strip() and not line.startswith("#")]
    return {name: Cost(float(seconds), float(cpu_seconds)) for name, seconds, cpu_seconds in rows}


def write(directories: list[str]) -> None:
    rows = {}
    for report in (path for each in directories for path in Path(each).glob("*.xml")):
        for test in xml.parse(report).iter("testcase"):
            if times := MEASURED.search(test.findtext("system-out") or ""):
                cpu_seconds = sum(float(each.replace(",", ".")) for each in times.groups())
                if cpu_seconds >= 1 or report.stem != "compute":
                    rows[test.attrib["name"]] = f"{max(float(test.attrib['time']), 1):.0f} {cpu_seconds:.1f}"
    if not rows:
        sys.exit("these directories have no reports of tests/run.sh")
    FILE.write_text(HEAD + "".join(f"{name} {rows[name]}\n" for name in sorted(rows)), "utf-8")


if __name__ == "__main__":
    write(sys.argv[1:])
