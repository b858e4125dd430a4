"""What entries cost every node: the instructions of applying.c, which valgrind counts. A busy machine does not change them."""

import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

LIMITS = Path(__file__).parent / "limits.txt"
DEARER_PERCENT = 3
TOO_DEAR = """{kind}: {count:,} instructions, {percent:.1f} % more than the {limit:,} of tests/instructions/limits.txt.
Every node pays that for every such request. Make it cheaper (README.md there shows how to find what has grown), or write
the new figures down (REWRITE=1) and say in the commit what they buy."""
# The string functions of the plainest processor, whatever this one could do.
PLAIN = {"GLIBC_TUNABLES": "glibc.cpu.hwcaps=-AVX2,-AVX_Fast_Unaligned_Load,-SSE4_1,-SSE4_2,-SSSE3,-ERMS"}


def counted(directory):
    """Instructions for one of each kind of work. callgrind writes a file whenever the next kind begins."""
    callgrind = ["valgrind", "--tool=callgrind", f"--callgrind-out-file={directory}/counts", "--collect-atstart=no",
                 "--toggle-collect=counted", "--dump-before=counts_begin"]
    run = subprocess.run([*callgrind, os.environ["TEST_APPLYING"], "state"], cwd=directory,
                         env=PLAIN | {"PATH": os.environ["PATH"]}, capture_output=True, text=True, check=False)
    assert run.returncode == 0, run.stderr
    kinds = [line.split() for line in run.stdout.splitlines()]
    totals = [int(re.search(r"^totals: (\d+)", (directory / f"counts.{i + 2}").read_text(), re.M)[1])
              for i in range(len(kinds) - 1)]
    return {kind: total // int(times) for (kind, times), total in zip(kinds, totals)}


@pytest.mark.skipif(not shutil.which("valgrind"), reason="valgrind is missing: bash deploy/setup.sh full")
def test_no_entry_has_become_dearer(tmp_path):
    counts = counted(tmp_path)
    if os.environ.get("REWRITE"):
        LIMITS.write_text("".join(f"{kind} {count}\n" for kind, count in counts.items()))
    limits = {kind: int(limit) for kind, limit in map(str.split, LIMITS.read_text().splitlines())}
    assert counts.keys() == limits.keys()
    for kind, count in counts.items():
        print(f"{kind}: {count:,} instructions, {limits[kind]:,} in limits.txt")
    dearer = [TOO_DEAR.format(kind=kind, count=count, limit=limits[kind], percent=100 * count / limits[kind] - 100)
              for kind, count in counts.items() if count * 100 > limits[kind] * (100 + DEARER_PERCENT)]
    if dearer:
        pytest.fail("\n".join(dearer), pytrace=False)
