"""Summarizes the steps of run.sh: count.py DIRECTORY... prints what was slowest, each failure and skip, and `N passed, N failed`.

In each directory, a step leaves NAME.log, NAME.seconds, the report NAME.xml of `ctest --output-junit` if it ran tests,
and NAME.failed if it failed.
A cmocka program or a pytest run counts by its cases, and any other test counts as one. A test or a step
that failed without naming a failed case (a crash, a time limit, a compiler error) counts as one failure, and so does a
cmocka program or a pytest run that exits before its summary.
With --skips FILE, a skip also counts as a failure unless that file names it.
"""

import argparse
import re
import sys
import xml.etree.ElementTree as xml
from collections import Counter
from fnmatch import fnmatchcase
from pathlib import Path

LINES_SHOWN = 400
CMOCKA = re.compile(r"^\[  (PASSED|FAILED|SKIPPED) +\] (\d+) test\(s\)", re.M)
CMOCKA_START = re.compile(r"^\[ RUN +\] ", re.M)
PYTEST_START = "Running pytest\n"
PYTEST = re.compile(r"^(?:=+ )?((?:\d+ \w+, )*\d+ \w+) in [\d.]+s", re.M)
WORDS = {"passed": "passed", "failed": "failed", "error": "failed", "errors": "failed", "skipped": "skipped",
         "xfailed": "skipped"}
PYTEST_SKIP = re.compile(r"^SKIPPED \[(\d+)\] \S+: (.*)", re.M)
FAILED_CASE = re.compile(r"^(?:FAILED|ERROR) \S*?::(.{1,200})|^\[  FAILED  \] (\w+)$", re.M)
PYTEST_XFAIL = re.compile(r"^XFAIL .*? - (?:reason: )?(.*)", re.M)
PYTEST_NOTHING = re.compile(r"^no tests ran in ", re.M)
PYTEST_STOPPED = re.compile(r"^!+ _pytest.outcomes.Exit", re.M)
CMOCKA_SKIP = re.compile(r"^\[  SKIPPED \] (\w+)$", re.M)
SCRIPT_SKIP = re.compile(r"^SKIPPED: (.*)", re.M)
# The markers of a pytest file can assign all its cases to its other tests (see add_pytest in tiers.cmake).
ALL_ELSEWHERE = re.compile(r"^\d+ deselected(, \d+ warnings?)? in ", re.M)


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
    output = test.findtext("system-out") or ""
    if PYTEST_START in output and (PYTEST_STOPPED.search(output) or not (PYTEST.search(output) or PYTEST_NOTHING.search(output))):
        return {"passed": 0, "failed": 1, "skipped": 0}
    if test.find("skipped") is not None and "SKIP" in (test.find("skipped").get("message") or ""):
        return {"passed": 0, "failed": 0, "skipped": 0 if ALL_ELSEWHERE.search(output) else 1}
    found = cases(output)
    ended_early = CMOCKA_START.search(output) and not any(found.values())
    passed = test.get("status") == "run" and not ended_early
    if passed and not any(found.values()):
        found["skipped" if SCRIPT_SKIP.search(output) else "passed"] = 1
    if not passed and not found["failed"]:
        found["failed"] = 1
    return found


def skip_reasons(output, skipped):
    """Returns one reason for each skipped case. cmocka has no reasons, so the name of the case takes that place."""
    reasons = [reason for number, reason in PYTEST_SKIP.findall(output) for _ in range(int(number))]
    reasons += sorted(set(CMOCKA_SKIP.findall(output))) + SCRIPT_SKIP.findall(output) + PYTEST_XFAIL.findall(output)
    return (reasons + ["no reason was given"] * skipped)[:skipped]


def read_skips(path):
    lines = Path(path).read_text(encoding="utf-8").splitlines()
    return [" ".join(line.split()) for line in lines if line.strip() and not line.startswith("#")]


def show(title, text):
    lines = text.splitlines()
    omitted = [f"[{len(lines) - LINES_SHOWN} earlier lines are in the log]"] if len(lines) > LINES_SHOWN else []
    print(f"\n==== FAILED: {title}", *omitted, *lines[-LINES_SHOWN:], sep="\n")


def tests_of(step):
    report = step.with_suffix(".xml")
    return xml.parse(report).getroot().iter("testcase") if report.exists() else []


def show_slowest(directories):
    files = {f"{path.parent.name}/{path.stem}": path for each in directories for path in Path(each).glob("*.seconds")}
    steps = [(int(path.read_text()), step) for step, path in files.items()]
    tests = [(float(test.get("time", 0)), f"{test.get('name')} ({step})")
             for step, path in files.items() for test in tests_of(path)]
    for title, times, shown in ("steps", steps, 5), ("tests", tests, 10):
        lines = [f"{seconds:6.0f} s  {name}" for seconds, name in sorted(times, reverse=True)[:shown]]
        print(f"The slowest {title}:", *lines, sep="\n")


def count_step(log, skips, failures):
    """Returns the counts of a step. Adds "STEP TEST REASON" to `skips` for each skipped case, and "TEST CASE" to `failures`."""
    sums = Counter()
    for test in tests_of(log):
        found = count(test)
        sums.update(found)
        reasons = skip_reasons(test.findtext("system-out") or "", found["skipped"])
        skips.update(f"{log.stem} {test.get('name')} {reason}" for reason in reasons)
        if found["failed"] and test.get("classname"):  # Only ctest's reports have the output of each test.
            reason = "".join(element.get("message", "") for element in test)
            show(f"{test.get('name')} ({reason or test.get('status')}; log: {log})", test.findtext("system-out") or "")
            sums["shown"] += 1
            named = sorted({"".join(groups) for groups in FAILED_CASE.findall(test.findtext("system-out") or "")})
            failures += [f"{test.get('name')} {case}" for case in named or [reason]]
    if log.with_suffix(".failed").exists() and not sums["shown"]:
        show(log, log.read_text(errors="replace"))
        sums["failed"] = max(sums["failed"], 1)
        failures.append(log.stem)
    return sums


def main(directories, allowed):
    show_slowest(directories)
    sums, skips, failures = Counter(), Counter(), []
    for directory in directories:
        logs = sorted(Path(directory).glob("*.log"))
        if not logs:
            show(directory, "No step has run.")
            sums["failed"] += 1
        for log in logs:
            sums.update(count_step(log, skips, failures))
    for skip, number in skips.items():
        if any(fnmatchcase(skip, pattern) for pattern in allowed):
            print(f"Skipped ({number}): {skip}")
        else:
            print(f"==== FAILED: this skip is not on the list ({number}): {skip}")
            sums.update(failed=number, skipped=-number)
    for failure in failures:  # A reader may see only the end of a long output.
        print(f"Failed: {failure}")
    skipped = f", {sums['skipped']} skipped" if sums["skipped"] else ""
    print(f"{sums['passed']} passed, {sums['failed']} failed{skipped}")
    return 0 if sums["failed"] == 0 and sums["passed"] > 0 else 1


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--skips", type=read_skips, default=["*"], dest="allowed", metavar="FILE")
    parser.add_argument("directories", nargs="+", metavar="DIRECTORY")
    sys.exit(main(**vars(parser.parse_args())))
