#!/usr/bin/python3 -B
"""Checks that the tests catch the known bugs in this folder. README.md explains the commands."""

import argparse
import os
import re
import resource
import signal
import subprocess
import sys
import tempfile
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2]))

import patched_pytest  # noqa: E402
from known_bug import Failure, KnownBug, Test, load  # noqa: E402
from relink import Relinker  # noqa: E402

HERE = Path(__file__).resolve().parent
TOP = HERE.parent.parent
SEARCHED_SEEDS = 600  # The quick and the full tier and the first part of the campaign run these seeds of the simulator.
CRASH_RUNS = 8  # The full tier runs these seeds of the crash test.
TIMEOUT_SECONDS = 1800
CPU_SECONDS = 60  # for each process; the simulator runs each seed in a separate one
TASK_HISTORIES = 1000
TARGETS = {"script": "script_run", "sim": "sim", "handoffs": "sim", "largest": "sim", "availability": "sim",
           "links": "sim", "tasks": "sim", "crash": "crash"}


def target_of(test: Test) -> str:
    return test.arguments[0] if test.kind == "unit" else TARGETS[test.kind]


def limit_resources() -> None:
    """Some bugs cause an endless loop. The CPU limit turns that into a failure, however busy the machine is."""
    resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
    resource.setrlimit(resource.RLIMIT_CPU, (CPU_SECONDS, CPU_SECONDS))


class Runner:
    def __init__(self, options: argparse.Namespace, work: Path):
        self.options, self.work = options, work
        self.relinker = Relinker(options.build.resolve(), work)
        self.originals: dict[str, Path] = {}
        self.passing: set[Test] = set()

    def build(self, test: Test, name: str, sources: dict[str, str]) -> Path:
        objects = []
        if test.kind == "unit":
            objects = [str(self.work / "select_case.o")]
            if not os.path.exists(objects[0]):
                self.relinker.execute(["cc", f"-I{TOP}", "-c", str(HERE / "select_case.c"), "-o", objects[0]])
        # Unit tests and scripts are short, so optimizing would take longer than running them.
        return self.relinker.link(target_of(test), name, sources, objects, ["-O0"] if test.kind in ("unit", "script") else [])

    def execute(self, command: list[str], case: str = "") -> tuple[bool, str]:
        """Returns whether the program succeeded, and its output."""
        environment = {name: value for name, value in os.environ.items() if name != "REWRITE"}  # It would rewrite scripts.
        with tempfile.TemporaryDirectory(dir=self.work) as data:
            environment.update(TEST_CASE=case, CMOCKA_MESSAGE_OUTPUT="stdout", TMPDIR=data)
            with subprocess.Popen(command, cwd=data, env=environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT, text=True, errors="replace", start_new_session=True,
                                  preexec_fn=limit_resources) as process:
                try:
                    output, _ = process.communicate(timeout=TIMEOUT_SECONDS)
                except subprocess.TimeoutExpired:
                    raise Failure(f"the test did not finish within {TIMEOUT_SECONDS} seconds") from None
                finally:
                    if process.returncode is None:
                        os.killpg(process.pid, signal.SIGKILL)
        return process.returncode == 0, output

    def run(self, program: Path, test: Test) -> tuple[bool, str]:
        value = test.arguments[-1]
        if test.kind == "unit":
            passed, output = self.execute([str(program)], value)
            if passed and f"[       OK ] {value}\n" not in output:
                raise Failure(f"{test.arguments[0]} did not run the case {value}")
            return passed, output
        if test.kind in ("handoffs", "largest", "availability", "links"):
            return self.execute([str(program), f"--{test.kind}", value])
        if test.kind == "tasks":
            return self.execute([str(program), "--tasks", value, str(TASK_HISTORIES)])
        if test.kind == "crash":
            # The program also fails if its runs miss a situation, so it needs all of its usual runs to pass.
            return self.execute([str(program), "--seed", value, "--runs", str(CRASH_RUNS)])
        return self.execute([str(program), str(TOP / "tests/script" / value) if test.kind == "script" else value])

    def attempt(self, test: Test, sources: dict[str, str]) -> tuple[bool, str]:
        """Runs the test with these files replaced."""
        if test.kind == "pytest":
            return patched_pytest.run(self.relinker, test, sources)
        if sources:
            return self.run(self.build(test, "mutant", sources), test)
        target = target_of(test)
        if target not in self.originals:
            self.originals[target] = self.build(test, target, {})
        return self.run(self.originals[target], test)

    def require_pass_without_bug(self, test: Test) -> None:
        if test in self.passing:
            return
        passed, output = self.attempt(test, {})
        if not passed:
            raise Failure(f"`{test}` fails even without the patch:\n{output[-3000:]}")
        self.passing.add(test)

    def search(self, bug: KnownBug) -> Test:
        """Returns a seed with which the patched simulator fails and the original one passes."""
        program = self.build(Test("sim", ()), "mutant", bug.sources)
        _, output = self.execute([str(program), "1", str(self.options.seeds), "1", str(self.options.jobs)])
        seeds = re.findall(r"^again: sim -v (\d+)", output, re.M)
        if not seeds:
            raise Failure(f"none of the first {self.options.seeds} seeds catches the bug; write a deterministic test for it")
        test = Test("sim", (min(seeds, key=int),))
        self.require_pass_without_bug(test)
        return test

    def catch(self, bug: KnownBug, test: Test) -> str:
        self.require_pass_without_bug(test)
        passed, output = self.attempt(test, bug.sources)
        if not passed:
            return f"caught by {test}" + (f"\n{output}" if self.options.verbose else "")
        if test.kind != "sim":
            raise Failure(f"`{test}` passes with the bug")
        return f"caught by {self.search(bug)}, but no longer by {test}; `run.py search` records the new seed"

    def record_seed(self, bug: KnownBug, patch: Path) -> str:
        test = self.search(bug)
        text, replaced = re.subn(r"^Caught-by: +sim .*", f"Caught-by: {test}", patch.read_text("utf-8"), flags=re.M)
        if not replaced:
            return f"caught by {test}; the patch is unchanged, because it names no seed"
        patch.write_text(text, "utf-8")
        return f"caught by {test}, which the patch now names"


def name_of(patch: Path) -> str:
    return f"{patch.parent.name}/{patch.stem}"


def select(names: list[str]) -> list[Path]:
    """A name is an area, AREA/NAME, or the path of a patch."""
    patches = sorted(HERE.rglob("*.patch"))
    selected = [] if names else patches
    for name in names:
        matching = [patch for patch in patches if name in (patch.parent.name, name_of(patch))]
        if Path(name).is_file():
            matching = [Path(name).resolve()]
        if not matching:
            sys.exit(f"{name} is neither a patch nor an area in {HERE}")
        selected += matching
    return selected


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("command", choices=("check", "test", "search"))
    parser.add_argument("names", nargs="*", metavar="NAME", help="an area, AREA/NAME, or the path of a patch (default: all)")
    parser.add_argument("--build", type=Path, default=TOP / "build", help="an up-to-date Ninja build (default: build)")
    parser.add_argument("--sample", action="store_true", help="select only the bugs with `Tier: full`")
    parser.add_argument("--seeds", type=int, default=SEARCHED_SEEDS, help="how many seeds a search tries (default: %(default)s)")
    parser.add_argument("--jobs", type=int, default=2, help="how many seeds a search runs concurrently (default: 2)")
    parser.add_argument("--verbose", "-v", action="store_true", help="print how each test fails")
    options = parser.parse_intermixed_args()
    if options.command == "search" and not options.names:
        parser.error("search needs the name of a patch")
    if options.command != "check" and not (options.build / "build.ninja").is_file():
        parser.error(f"{options.build} is not a Ninja build directory")
    return options


def main() -> int:
    options = parse_options()
    passed = failed = 0
    with tempfile.TemporaryDirectory(prefix="coordd-mutants-") as work:
        runner = Runner(options, Path(work))
        for patch in select(options.names):
            try:
                bug = load(TOP, patch)
                if options.sample and bug.tier != "full":
                    continue
                if options.command == "search":
                    print(f"{name_of(patch)}: {runner.record_seed(bug, patch)}", flush=True)
                for test in bug.tests if options.command == "test" else ():
                    print(f"{name_of(patch)}: {runner.catch(bug, test)}", flush=True)
                passed += 1
            except Failure as failure:
                print(f"FAILED {name_of(patch)}: {failure}", flush=True)
                failed += 1
    print(f"Known bugs: {passed} ok, {failed} failed." + (" See tests/mutants/README.md." if failed else ""))
    return 0 if passed and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
