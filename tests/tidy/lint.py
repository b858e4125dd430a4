"""Runs linters on every source file that exempt.txt does not list. Each linter returns one line for each complaint.

lint_toolchains.py has the linters that need the toolchain of another language.
"""

import functools
import json
import os
import re
import subprocess
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import rules
import scope
from tests.support import pip
from tests.support.cache import CACHE, digest

EXEMPT = Path(__file__).with_name("exempt.txt")
LINE_MAX = 130
# The analyzer follows a tenth as many paths as it would: what it finds, it finds early, and it takes most of the time.
SHORT = [f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "max-nodes=20000")]
ADAPTERS = tuple(f"api/clients/python/{name}" for name in ("coordd/celery/", "coordd/django/", "_coordd_kombu.py"))
FRAMEWORK_STUBS = "celery-types==0.26.0", "django-stubs==6.1.4", "django-stubs-ext==6.1.4"

LANGUAGES = {".c": "c", ".h": "c", ".sh": "shell", ".bash": "shell", ".py": "python", ".pyi": "python", ".go": "go",
             ".js": "javascript", ".mjs": "javascript", ".ts": "javascript", ".java": "java", ".cmake": "cmake"}
INTERPRETERS = {"sh": "shell", "bash": "shell", "python3": "python"}
# Documents, settings and test inputs need no linter.
NOT_SOURCE = re.compile(r"\.(md|txt|html|css|svg|png|json|ya?ml|xml|toml|ini|conf|env|service|timer|tpl"
                        r"|imports|mod|sum|typed|patch|pml|script|xz)$"
                        r"|(^|/)(\.clang-\w+|\.\w+ignore|LICENSE|SHA256SUMS|Dockerfile|Kustomization)$|^tests/fuzz/seeds-")


def exempt():
    return set(EXEMPT.read_text(encoding="utf-8").splitlines())


def language_of(top, name):
    """Returns "data" for a file that needs no linter, and None for a file of an unknown kind."""
    path = Path(top) / name
    if path.suffix in LANGUAGES:
        return LANGUAGES[path.suffix]
    if path.name == "CMakeLists.txt":
        return "cmake"
    if name.startswith(".github/workflows/"):
        return "workflow"
    with open(path, encoding="utf-8", errors="replace") as file:
        if script := re.match(r"#! *\S*/(?:env +)?(\S+)", file.readline(200)):
            return INTERPRETERS.get(script[1])
    return "data" if NOT_SOURCE.search(name) else None


def all_sources(top, language):
    return [name for name in sorted(set(rules.files(top)) - exempt()) if language_of(top, name) == language]


def sources(top, language):
    return scope.limited(all_sources(top, language))


def whole(names):
    """A type checker needs all files of a program, even if only one has changed."""
    return names if scope.limited(names) else []


def unknown_files(top, _):
    return [f"{name}: no linter reads this file; add a linter to tests/tidy/lint.py, or add the file to NOT_SOURCE"
            for name in sources(top, None)]


def run(top, command):
    done = subprocess.run(command, cwd=top, capture_output=True, text=True, check=False)
    if done.returncode == 0:
        return []
    lines = [line.removeprefix(f"{top}/") for line in done.stdout.splitlines() if ": " in line and " note: " not in line]
    return lines or [f"{' '.join(command[:1] + command[-1:])}: {done.stderr.strip() or 'failed'}"]


def headers_of(top, names):
    """Returns the project's files that these files include, directly or indirectly."""
    pending, included = list(names), set()
    while pending:
        name = pending.pop()
        for header in re.findall(r'^#include "(.+?)"', (Path(top) / name).read_text(encoding="utf-8"), re.M):
            places = (os.path.normpath(Path(directory, header)) for directory in (Path(name).parent, ".", "lib", "tests"))
            found = next((place for place in places if (Path(top) / place).is_file()), None)
            if found and found not in included:
                included.add(found)
                pending.append(found)
    return included


def translation_units(top):
    """A header is checked within a .c file that includes it, if necessary an exempt one. Without such a file, it stands alone."""
    names = sources(top, "c")
    units = [name for name in names if name.endswith(".c")]
    unseen = set(names) - set(units) - headers_of(top, units)
    for name in sorted(exempt() & set(rules.sources(top))):
        if unseen and (seen := unseen & headers_of(top, [name])):
            units.append(name)
            unseen -= seen
    return units + sorted(unseen)


@functools.cache
def system_version():
    """Identifies clang-tidy and the system's headers."""
    commands = ["clang-tidy", "--version"], ["dpkg-query", "--show", "*-dev", "clang-tidy*"]
    return digest([subprocess.check_output(command) for command in commands])


def run_on_unit(top, call, unit):
    """Analyzes one build of a file. In a second build within the same process, the analyzer no longer recognizes va_start."""
    with tempfile.TemporaryDirectory() as directory:
        Path(directory, "compile_commands.json").write_text(json.dumps([unit]), encoding="utf-8")
        return run(top, [*call, "-p", directory, unit["file"]])


def clang_tidy(top, build):
    """`build` has compile_commands.json; a file that it does not build is looked at with the tree's include paths.

    A file is not analyzed again if it has passed with the same text, headers, flags, settings and tools."""
    flags = ["-std=c11", "-D_GNU_SOURCE", "-DH2O_USE_LIBUV=0", '-DCOORDD_VERSION="0"', f"-I{top}", f"-I{top}/lib"]
    database = Path(build) / "compile_commands.json"
    units = json.loads(database.read_bytes()) if database.is_file() else []
    # With _FORTIFY_SOURCE, functions such as snprintf are macros, which hide the calls from the checks.
    tidy = ["clang-tidy", "--quiet", f"--config-file={top}/.clang-tidy", "--extra-arg=-U_FORTIFY_SOURCE", *SHORT]
    ignored = exempt()

    def analyze(name):
        builds = [unit for unit in units if unit["file"].endswith(f"/{name}")]
        # The path analyzer takes four fifths of the time. Tests are spared it, because they run under the sanitizers.
        call = [*tidy, "--checks=-clang-analyzer-*"] if name.startswith("tests/") or name in ignored else tidy
        commands = [unit["command"] for unit in builds] or flags
        texts = [Path(top, each).read_bytes() for each in (".clang-tidy", name, *sorted(headers_of(top, [name])))]
        passed = CACHE / "clang-tidy" / digest(system_version(), " ".join(call + commands).replace(str(top), ""), texts)
        if passed.exists():
            return []
        lines = [line for unit in builds for line in run_on_unit(top, call, unit)]
        if not builds:
            lines = run(top, [*call, name, "--", *flags])
        if not lines:
            passed.parent.mkdir(parents=True, exist_ok=True)
            passed.touch()
        return lines

    with ThreadPoolExecutor(os.cpu_count()) as pool:
        complaints = {line for lines in pool.map(analyze, translation_units(top)) for line in lines}
    complaints = {line for line in complaints if re.match(r"(\S+: )?error: |clang-tidy ", line)}  # The rest quote source.
    return sorted(line for line in complaints if os.path.normpath(line.partition(":")[0]) not in ignored)


def shellcheck(top, _):
    names = sources(top, "shell")
    return run(top, ["shellcheck", "-x", "-f", "gcc", *names]) if names else []


def flake8(top, _):
    names = [name for name in sources(top, "python") if not name.endswith(".pyi")]  # mypy checks the stubs.
    return run(top, ["flake8", "--isolated", f"--max-line-length={LINE_MAX}", *names]) if names else []


def mypy(top, _):
    """Checks the types of Python source. Tests need none, and the client libraries and their examples are checked strictly."""
    with_library = (rules.CLIENTS, "deploy/examples/")
    names = [name for name in all_sources(top, "python") if not name.startswith("tests/") or name.endswith(".pyi")]
    names = [name for name in names if f"{name}i" not in names]  # mypy reads a stub in place of the module that it describes.
    strict = whole([name for name in names if name.startswith(with_library) and not name.startswith(ADAPTERS)])
    others = whole([name for name in names if not name.startswith(with_library)])
    command = ["mypy", f"--cache-dir={os.devnull}", "--no-error-summary"]
    return (run(top, [*command, *others]) if others else []) + (run(top, [*command, "--strict", *strict]) if strict else [])


def mypy_adapters(top, _):
    """Checks the adapters strictly against the stubs of their frameworks, which are too new for Debian's mypy."""
    names = whole([name for name in all_sources(top, "python") if name.startswith(ADAPTERS)])
    if not names:
        return []
    return run(top, ["env", f"PYTHONPATH={pip.folder_with(*FRAMEWORK_STUBS)}", pip.environment_with("mypy") / "bin/mypy",
                     f"--cache-dir={os.devnull}", "--no-error-summary", "--strict", "--disallow-any-unimported",
                     "--follow-imports=silent", "--disable-error-code=performance-limit", *names])


def cmake_lint(top, _):
    """Reports errors and warnings, but not the linter's conventions for layout, names and sizes (codes C and R).

    E1120 and E1126 are wrong about the forms of commands that are newer than the linter."""
    names = sources(top, "cmake")
    complaints = run(top, ["cmake-lint", "--suppress-decorations", *names]) if names else []
    return [line for line in complaints if not re.search(r": \[([CR]\d+|E1120|E1126)\]", line)]


LINTERS = (unknown_files, clang_tidy, shellcheck, flake8, mypy, mypy_adapters, cmake_lint)
