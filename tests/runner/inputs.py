"""inputs.py GROUP... prints each group of the campaign with a digest of the files that can affect its results.

It runs in the top directory. A file counts unless a rule here excludes it, so a new folder is an input of every group.
"""

import functools
import hashlib
import os
import re
import subprocess
import sys
from pathlib import Path

# Only CI and the benchmarks read these. The pages of the benchmarks are a part of the manual.
NEVER = (r"\.ci/|\.github/|\.clang-|tests/(costs|skips)\.txt|tests/runner/(test_|conftest)"
         r"|(lib|storage|coordd|tests)/(?!bench/).*\.md$")
PAGES = r".*\.md$"
OTHER_LANGUAGES = r"api/(clients|console)/|deploy/(examples|helm|kubernetes|monitoring)/|tests/(?!runner/|count).*\.py$"


def suites(names: str) -> str:
    return f"tests/({names.replace(' ', '|')})/"


WITH_NODES = suites("api bench clients cluster console deploy etcd frameworks process proxies released soak zookeeper")
WITHOUT_NODES = suites("crash fuzz mutants script sim unit")
IGNORED = {
    "seeds": (PAGES, OTHER_LANGUAGES, WITH_NODES, suites("crash fuzz mutants script unit")),
    "fuzz": (PAGES, OTHER_LANGUAGES, WITH_NODES, suites("crash mutants script sim unit")),
    "bugs": (PAGES, suites("bench fuzz soak")),
    "compute": (suites("crash fuzz mutants script sim soak"),),
    "released": (PAGES, suites("bench crash fuzz mutants sim soak unit"), r"tests/.*(/test_\w+\.py|\.script)$"),
    "soak": (PAGES, WITHOUT_NODES, suites("bench"), r"tests/(?!soak/).*/test_\w+\.py$"),
    "nodes": (WITHOUT_NODES, suites("soak")),
    "tsan": (WITHOUT_NODES, suites("bench soak")),
    "asan": (suites("bench fuzz mutants script soak"),),
    "deploy": (),
}
# Tests run the code on a page, and find it by its heading. CI checks the prose, and the group deploy repeats that.
CODE_AND_HEADINGS = re.compile(rb"(?ms)^```.*?^```$|`[^`\n]+`|^(?:#|    )[^\n]*")


@functools.cache
def git(*arguments: str) -> list[str]:
    output = subprocess.check_output(["git", "-c", f"safe.directory={Path.cwd()}", *arguments])
    return os.fsdecode(output).split("\0")[:-1]


@functools.cache
def state_of(name: str, only_code: bool) -> tuple[str, bool, str]:
    text = Path(name).read_bytes()
    if only_code:
        text = b"\0".join(CODE_AND_HEADINGS.findall(text))
    return name, os.access(name, os.X_OK), hashlib.sha256(text).hexdigest()


def digest(group: str) -> str:
    ignored = re.compile("|".join((NEVER, *IGNORED[group])))
    names = sorted(git("ls-files", "-z", "--cached", "--others", "--exclude-standard"))
    inputs: list[object] = [state_of(name, name.endswith(".md") and group != "deploy")
                            for name in names if not ignored.match(name) and os.path.isfile(name)]
    if group == "deploy":  # Some of its tests clone the last commit.
        inputs += [entry for entry in git("ls-tree", "-rz", "HEAD") if not ignored.match(entry.partition("\t")[2])]
    return hashlib.sha256(repr(inputs).encode()).hexdigest()[:16]


if __name__ == "__main__":
    for each in sys.argv[1:]:
        print(each, digest(each))
