"""Runs the program with injected faults (tests/cluster/faulty.c), and reads what a crash leaves behind."""

import os
import shlex
import subprocess
from pathlib import Path

from tests.support.node import Node


def faulty() -> str:
    return os.environ["TEST_FAULTY"]


def parse(lines: str) -> list[dict[str, str]]:
    return [dict(word.split("=", 1) for word in shlex.split(line)) for line in lines.splitlines()]


def records(data: Path) -> list[dict[str, str]]:
    return parse((data / ".crashes").read_text("ascii"))


def logged_record(node: Node) -> dict[str, str]:
    (line,) = [line for line in node.log_text().splitlines() if " fact=crashed " in line]
    return parse(line)[0]


def functions(program: str | Path, record: dict[str, str]) -> list[str]:
    """Translates the stack as the manual does."""
    command = ["addr2line", "-f", "-i", "-e", program, *record["stack"].split()]
    return subprocess.check_output(command, text=True).splitlines()[::2]
