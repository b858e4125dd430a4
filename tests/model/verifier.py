"""Compiles a model with spin, and searches it. README.md describes the command line."""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.support.cache import CACHE, digest, once

HERE = Path(__file__).resolve().parent
MODELS = "lease", "dormant", "members", "reports", "former"
COMPILE = "gcc", "-O1", "-w", "-DSAFETY", "-DNOREDUCE", "-DNOFAIR", "-DMEMLIM=4000", "-o", "pan", "pan.c"


@dataclass(frozen=True)
class Result:
    states: int
    counterexample: str | None  # None if a complete search has found none.


def source(model: str) -> str:
    return (HERE / f"{model}.pml").read_text()


def rules(model: str) -> dict[str, int]:
    return {name: int(number) for name, number in re.findall(r"^#define (\w+) RULE\((\d+)\)$", source(model), re.M)}


def build(model: str) -> Path:
    def create(directory: Path) -> None:
        for name in model, "options":
            shutil.copy(HERE / f"{name}.pml", directory)
        subprocess.run(["spin", "-a", f"{model}.pml"], cwd=directory, check=True)
        subprocess.run(COMPILE, cwd=directory, check=True)

    version = subprocess.check_output(["spin", "-V"])
    return once(CACHE / "model" / digest(source(model), source("options"), version, COMPILE), create) / "pan"


def search(model: str, bounds: dict[str, int], without: str | None = None) -> Result:
    options = {"TTL": 1, "CHECKPOINTS": 1, "COPIES": 1, "READS": 1, **bounds, "WITHOUT": rules(model)[without] if without else 0}
    environment = os.environ | {name: str(value) for name, value in options.items()}
    program = build(model)
    with tempfile.TemporaryDirectory() as directory:
        def run(*flags: str) -> str:
            return subprocess.run([program, *flags], cwd=directory, env=environment, stdout=subprocess.PIPE, text=True).stdout

        output = run("-E", "-n", "-m10000", "-w20")
        states = re.search(r"(\S+) states, stored", output)
        violated = "assertion violated" in output and "invalid array index" not in output
        complete = "errors: 0" in output and not re.search("not completed|too small|MEMLIM|out of memory", output)
        if not states or not (violated or complete):
            raise RuntimeError(f"the search of {model}.pml has no result:\n{output}")
        steps = re.findall(r"^(?!pan|spin)[a-z].*", run("-r", "-S").partition("global vars:")[0], re.M) if violated else None
        return Result(int(float(states[1])), None if steps is None else "\n".join(steps))


def main(model: str, *arguments: str) -> int:
    settings = dict(argument.split("=") for argument in arguments)
    without = settings.pop("WITHOUT", None)
    result = search(model, {"TERMS": 3, "ENTRIES": 1} | {name: int(value) for name, value in settings.items()}, without)
    print(result.counterexample or f"The property holds in {result.states:,} states.")
    return int(result.counterexample is not None)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
