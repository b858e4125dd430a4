"""Measures the client libraries against one node, and rewrites the table in README.md, which describes the method."""

import contextlib
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[2]))

from tests.bench.compare.figures import commit, number, table, where, write  # noqa: E402
from tests.bench.compare.servers import cpu_s  # noqa: E402
from tests.clients.driver import environment  # noqa: E402
from tests.clients.drivers import register_typescript  # noqa: E402
from tests.support.go import toolchain  # noqa: E402
from tests.support.node import TOP, Node  # noqa: E402

LOCK_SECONDS, WARM_UP_SECONDS, PAIRS = 14, 4, 50
WORK_ROUNDS, WORK_SECONDS, BACKLOG, TASKS_PER_LINE = 3, 1, 20_000, 100
HELD_LOCKS, HOLD_TTL = 1000, 6
HEADINGS = ["Library", "Lock and release", "Raw HTTP", "Time ratio", "Client CPU", "Raw HTTP's CPU", "CPU ratio",
            "Tasks per second", "Threads with 1,000 locks", "Connections with 1,000 locks"]


def build_typescript(directory: Path) -> None:
    """Lets the programs in the directory import the TypeScript library."""
    package = shutil.copytree(TOP / "api/clients/typescript", directory / "node_modules" / "coordd",
                              ignore=shutil.ignore_patterns("node_modules", "dist"))
    (package / "node_modules").symlink_to(register_typescript.compiler())
    subprocess.run(["node", "build.mjs"], cwd=package, check=True)


def build(directory):
    """Returns the command line of each form, and the versions of the languages."""
    go, libraries = toolchain(), TOP / "api" / "clients"
    if not go:
        sys.exit("this benchmark needs Go 1.21 or later, or micromamba to install it")
    shutil.copy(HERE / "client.go", directory)
    (directory / "go.mod").write_text(
        f'module bench\ngo 1.21\nrequire coordd v0.0.0\nreplace coordd => "{libraries}/go"\n')
    # The tests build Go without optimizations, so their flags and their cache are of no use here.
    subprocess.run([go, "build", "-o", "client", "client.go"], cwd=directory, check=True,
                   env=os.environ | {"GOTOOLCHAIN": "local", "GOFLAGS": "", "GOWORK": "off", "CGO_ENABLED": "0"})
    build_typescript(directory)
    python = ["env", f"PYTHONPATH={libraries}/python", sys.executable, "-B"]
    forms = {"Python, blocking": [*python, HERE / "client_blocking.py"],
             "Python, asyncio": [*python, HERE / "client_asyncio.py"],
             "TypeScript": ["node", shutil.copy(HERE / "client.mjs", directory)],
             "Go": [directory / "client"]}
    programs = {"Python": [sys.executable, "--version"], "Node.js": ["node", "--version"], "Go": [go, "version"]}
    return forms, [f"{name} {re.search(r'[0-9][0-9.]+', subprocess.check_output(command, text=True))[0]}"
                   for name, command in programs.items()]


@contextlib.contextmanager
def started(port, command, *arguments):
    with subprocess.Popen([*command, *map(str, arguments)], stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0,
                          env=environment(COORDD_ENDPOINTS=f"http://127.0.0.1:{port}")) as process:
        try:
            yield process
        finally:
            process.kill()


def wait_for_line(process):
    if not (line := process.stdout.readline()):
        sys.exit(f"{process.args} ended with status {process.wait()}")
    return line


def time_pairs(process, way):
    """Returns the microseconds and the CPU microseconds of one lock and release."""
    cpu, start = cpu_s([process.pid]), time.monotonic()
    process.stdin.write(f"{way}\n".encode())
    wait_for_line(process)
    return (time.monotonic() - start) * 1e6 / PAIRS, (cpu_s([process.pid]) - cpu) * 1e6 / PAIRS


def measure_locks(node, forms):
    ways = ["library", "raw"]
    with contextlib.ExitStack() as stack:
        processes = {name: stack.enter_context(started(node.port, command, "locks", PAIRS)) for name, command in forms.items()}
        for seconds in (WARM_UP_SECONDS, LOCK_SECONDS):
            rounds, end = {name: [] for name in forms}, time.monotonic() + seconds
            while time.monotonic() < end:
                ways.reverse()
                for name, process in processes.items():
                    rounds[name].append({way: time_pairs(process, way) for way in ways})

    def cells(samples):
        ratio = statistics.median(sample["library"][0] / sample["raw"][0] for sample in samples)
        times = [statistics.median(sample[way][0] for sample in samples) for way in ("library", "raw")]
        # A mean includes the garbage collections, which a median would hide.
        cpu = [statistics.mean(sample[way][1] for sample in samples) for way in ("library", "raw")]
        return [*(f"{number(each)} µs" for each in times), f"{ratio:.2f}",
                *(f"{number(each)} µs" for each in cpu), f"{cpu[0] / cpu[1]:.2f}"]

    return {name: cells(samples) for name, samples in rounds.items()}


def fill_queue(node):
    while node.request("GET", "/v1/queues/bench")[2].get("ready", 0) < BACKLOG:
        status, _, response = node.request("POST", "/v1/queues/bench/tasks", [{"payload": "x" * 100}] * 1000)
        assert status == 201, response


def tasks_per_second(node, command):
    fill_queue(node)
    with started(node.port, command, "work", TASKS_PER_LINE) as process:
        wait_for_line(process)
        start, tasks = time.monotonic(), 0
        while time.monotonic() < start + WORK_SECONDS and tasks < BACKLOG - 2 * TASKS_PER_LINE:
            wait_for_line(process)
            tasks += TASKS_PER_LINE
        return tasks / (time.monotonic() - start)


def measure_workers(node, forms):
    rounds = [{name: tasks_per_second(node, command) for name, command in forms.items()} for _ in range(WORK_ROUNDS)]
    return {name: [number(statistics.median(each[name] for each in rounds))] for name in forms}


def threads_and_connections(process):
    tcp = {f"socket:[{line.split()[9]}]" for line in Path("/proc/net/tcp").read_text().splitlines()[1:]}
    connections = 0
    for descriptor in Path(f"/proc/{process.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            connections += os.readlink(descriptor) in tcp
    return len(os.listdir(f"/proc/{process.pid}/task")), connections


def measure_holding(node, forms):
    """Samples for longer than the TTL, so that the figures include the renewals."""
    samples = {name: [] for name in forms}
    with contextlib.ExitStack() as stack:
        processes = {name: stack.enter_context(started(node.port, command, "hold", HELD_LOCKS, HOLD_TTL))
                     for name, command in forms.items()}
        for process in processes.values():
            wait_for_line(process)
        end = time.monotonic() + HOLD_TTL + 1
        while time.monotonic() < end:
            for name, process in processes.items():
                samples[name].append(threads_and_connections(process))
            time.sleep(0.05)
        for name, process in processes.items():
            page = node.request("GET", f"/v1/locks?prefix={process.pid}-&limit={HELD_LOCKS}")[2]
            held = sum(bool(lock["holders"]) for lock in page["locks"])
            assert held == HELD_LOCKS, f"{name} holds only {held} locks"
    return {name: [str(max(column)) for column in zip(*found)] for name, found in samples.items()}


def main():
    (TOP / "build").mkdir(exist_ok=True)
    with tempfile.TemporaryDirectory(dir=TOP / "build") as directory:  # /tmp may be in memory, where fsync costs nothing.
        forms, versions = build(Path(directory))
        with Node(Path(directory) / "node") as node:
            parts = [measure(node, forms) for measure in (measure_locks, measure_workers, measure_holding)]
    rows = [[name, *(cell for part in parts for cell in part[name])] for name in forms]
    text = f"{where(commit(), *versions)}\n\n{table(HEADINGS, rows)}"
    print(text, end="")
    write("results", text, HERE / "README.md")


if __name__ == "__main__":
    main()
