"""Summarizes the steps of run.sh: count.py DIRECTORY... prints the output of each failure, then `N passed, N failed`.

In each directory, a step leaves NAME.log, the report NAME.xml of `ctest --output-junit` if it ran tests, and NAME.failed
if it failed. A cmocka program or a pytest run counts by its cases, and any other test counts as one. A test or a step
that failed without naming a failed case (a crash, a time limit, a compiler error) counts as one failure.
"""

import re
import sys
import xml.etree.ElementTree as xml
from collections import Counter
from pathlib import Path

LINES_SHOWN = 400
CMOCKA = re.compile(r"^\[  (PASSED|FAILED|SKIPPED) +\] (\d+) test\(s\)", re.M)
PYTEST = re.compile(r"^(?:=+ )?((?:\d+ \w+, )*\d+ \w+) in [\d.]+s", re.M)
WORDS = {"passed": "passed", "failed": "failed", "error": "failed", "errors": "failed", "skipped": "skipped"}


def cases(output):
    """Cases by how they ended, from what one ctest test printed."""
    found = {"passed": 0, "failed": 0, "skipped": 0}
    for word, number in CMOCKA.findall(output):
        found[word.lower()] += int(number)
    for summary in PYTEST.findall(output):
        for number, word in re.findall(r"(\d+) (\w+)", summary):
            if word in WORDS:
                found[WORDS[word]] += int(number)
    return found


def count(test):
    """The same, for one testcase element of a report."""
    if test.find("skipped") is not None and "SKIP" in (test.find("skipped").get("message") or ""):
        return {"passed": 0, "failed": 0, "skipped": 1}
    passed = test.get("status") == "run"
    found = cases(test.findtext("system-out") or "")
    if passed and not any(found.values()):
        found["passed"] = 1
    if not passed and not found["failed"]:
        found["failed"] = 1
    return found


def show(title, text):
    lines = text.splitlines()
    omitted = [f"[{len(lines) - LINES_SHOWN} earlier lines are in the log]"] if len(lines) > LINES_SHOWN else []
    print(f"\n==== FAILED: {title}", *omitted, *lines[-LINES_SHOWN:], sep="\n")


def count_step(log):
    sums = Counter()
    report = log.with_suffix(".xml")
    for test in xml.parse(report).getroot().iter("testcase") if report.exists() else []:
        found = count(test)
        sums.update(found)
        if found["failed"] and test.get("classname"):  # Only ctest's reports have the output of each test.
            reason = "".join(element.get("message", "") for element in test)
            show(f"{test.get('name')} ({reason or test.get('status')}; log: {log})", test.findtext("system-out") or "")
            sums["shown"] += 1
    if log.with_suffix(".failed").exists() and not sums["shown"]:
        show(log, log.read_text(errors="replace"))
        sums["failed"] = max(sums["failed"], 1)
    return sums


def main(directories):
    sums = Counter()
    for directory in directories:
        logs = sorted(Path(directory).glob("*.log"))
        if not logs:
            show(directory, "No step has run.")
            sums["failed"] += 1
        for log in logs:
            sums.update(count_step(log))
    skipped = f", {sums['skipped']} skipped" if sums["skipped"] else ""
    print(f"{sums['passed']} passed, {sums['failed']} failed{skipped}")
    return 0 if sums["failed"] == 0 and sums["passed"] > 0 else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
