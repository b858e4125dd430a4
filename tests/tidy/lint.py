"""Linters on the files that came after exempt.txt was written: clang-tidy, shellcheck, flake8, mypy. One line a complaint."""

import os
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import rules

EXEMPT = Path(__file__).with_name("exempt.txt")
LINE_MAX = 130
# The analyzer follows a tenth as many paths as it would: what it finds, it finds early, and it takes most of the time.
SHORT = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000")]


def new_files(top):
    exempt = set(EXEMPT.read_text(encoding="utf-8").splitlines())
    return [name for name in rules.files(top) if name not in exempt]


def run(top, command):
    done = subprocess.run(command, cwd=top, capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return []
    lines = [line.removeprefix(f"{top}/") for line in done.stdout.splitlines() if ": " in line and " note: " not in line]
    return lines or [f"{' '.join(command[:1] + command[-1:])}: {done.stderr.strip() or 'failed'}"]


def clang_tidy(top, build):
    """`build` has compile_commands.json; a file that it does not build is looked at with the tree's include paths."""
    flags = ["-std=c11", "-D_GNU_SOURCE", '-DCOORDD_VERSION="0"', f"-I{top}", f"-I{top}/lib"]
    commands = (Path(build) / "compile_commands.json")
    built = commands.read_text(encoding="utf-8") if commands.is_file() else ""
    names = [name for name in new_files(top) if name.endswith(".c")]
    tidy = ["clang-tidy", "--quiet", f"--config-file={top}/.clang-tidy", *SHORT]
    calls = []
    for name in names:
        # The path analyzer takes four fifths of the time. Tests are spared it, because they run under the sanitizers.
        call = [*tidy, "--checks=-clang-analyzer-*"] if name.startswith("tests/") else tidy
        calls.append([*call, "-p", str(build), name] if f"/{name}\"" in built else [*call, name, "--", *flags])
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        return [line for lines in pool.map(lambda call: run(top, call), calls) for line in lines]


def shellcheck(top, _):
    names = [name for name in new_files(top) if name.endswith(".sh") or name == ".ci/run"]
    return run(top, ["shellcheck", "-x", "-f", "gcc", *names]) if names else []


def flake8(top, _):
    names = [name for name in new_files(top) if name.endswith(".py")]
    return run(top, ["flake8", "--isolated", f"--max-line-length={LINE_MAX}", *names]) if names else []


def mypy(top, _):
    """Checks the types of Python source. Tests need none, and the client libraries and their examples are checked strictly."""
    with_library = (rules.CLIENTS, "deploy/examples/")
    names = [name for name in new_files(top) if name.endswith(".py") and not name.startswith("tests/")]
    # mypy reads a stub in place of the module that it describes.
    strict = [f"{name}i" if (Path(top) / f"{name}i").is_file() else name for name in names if name.startswith(with_library)]
    others = [name for name in names if not name.startswith(with_library)]
    command = ["mypy", f"--cache-dir={os.devnull}", "--no-error-summary"]
    return (run(top, [*command, *others]) if others else []) + (run(top, [*command, "--strict", *strict]) if strict else [])


LINTERS = (clang_tidy, shellcheck, flake8, mypy)
