"""Each rule on the tree, and each rule on samples that break it: a rule that cannot fail is none."""

import os
import subprocess
import warnings
from pathlib import Path

import pytest

import rules
import symbols

TOP = Path(__file__).resolve().parents[2]
ARCHIVES = dict(pair.split("=") for pair in os.environ.get("TEST_ARCHIVES", "").split(",") if pair)


def keeps(rule, what):
    complaints = rule(what)
    if complaints:
        pytest.fail("\n".join(complaints), pytrace=False)


@pytest.mark.parametrize("rule", rules.RULES, ids=lambda rule: rule.__name__)
def test_the_tree_keeps(rule):
    if rule is rules.short_files:
        for complaint in rule(TOP):
            warnings.warn(complaint, stacklevel=1)
    else:
        keeps(rule, TOP)


@pytest.mark.parametrize("archive", symbols.RULES)
def test_the_archive_keeps(archive):
    keeps(symbols.RULES[archive], ARCHIVES[archive])


def test_the_archives_are_read_at_all():
    for archive in ARCHIVES:
        assert len(symbols.needed(ARCHIVES[archive])) > 5, archive


GOOD = {
    ".clang-format": (TOP / ".clang-format").read_text(),
    "README.md": "x\n",
    "lib/README.md": "# The `a.b` rule\n## Twice\n## Twice\n```\n# Comment\n[x](gone.md)\n```\n"
                     "[a](#the-ab-rule) [b](#twice-1) [c](base/x.c) [d](../README.md) [e](https://example.com) `[f](gone.md)`\n",
    "lib/base/README.md": "x\n",
    "lib/base/x.c": '#include "base/x.h"\n\n#include <string.h>\n\nint x(void)\n{\n    return 1;\n}\n',
}

BODY = "    x();\n"
BROKEN = [
    (rules.test_files_are_not_imported, "tests/y.py", "from test_x import a\n", "tests/y.py:1"),
    (rules.test_files_are_not_imported, "tests/y.py", "from tests.api.test_x import a\n", "tests/y.py:1"),
    (rules.test_files_are_not_imported, "tests/y.py", "from tests.api import test_x\n", "tests/y.py:1"),
    (rules.known_places, "attic/x.c", "int x;\n", "attic/x.c"),
    (rules.known_places, "api/clients/x.c", "int x;\n", "api/clients/x.c"),
    (rules.known_places, "notes.txt", "x\n", "notes.txt"),
    (rules.known_places, "lib/base/x.o", "x\n", "lib/base/x.o"),
    (rules.permitted_includes, "lib/base/y.c", "#include <time.h>\n", "lib/base/y.c:1"),
    (rules.permitted_includes, "lib/base/y.c", '\n#include "coord/store/key.h"\n', "lib/base/y.c:2"),
    (rules.permitted_includes, "lib/raft/y.h", '#include "coord/store/key.h"\n', "lib/raft/y.h:1"),
    (rules.permitted_includes, "lib/coord/primitive/y.c", "#  include <lmdb.h>\n", "lib/coord/primitive/y.c:1"),
    (rules.permitted_includes, "lib/coord/y.c", '#include "raft/raft.h"\n', "lib/coord/y.c:1"),
    (rules.layers_include_downward, "lib/coord/primitive/x/rows/y.h", '#include "coord/primitive/x/transitions/z.h"\n',
     "lib/coord/primitive/x/rows/y.h:1"),
    (rules.layers_include_downward, "lib/coord/primitive/x/x.h", '#include "coord/primitive/x/rows/z.h"\n',
     "lib/coord/primitive/x/x.h:1"),
    (rules.engine_names_no_primitive, "lib/coord/y.c", '#include "coord/primitive/lock/lock.h"\n', "lib/coord/y.c:1"),
    (rules.engine_names_no_primitive, "lib/coord/lease/y.c", '#include "coord/primitive/kv/kv.h"\n',
     "lib/coord/lease/y.c:1"),
    (rules.permitted_includes, "storage/y.c", "#include <sys/socket.h>\n", "storage/y.c:1"),
    (rules.permitted_includes, "storage/y.c", '#include "api/api.h"\n', "storage/y.c:1"),
    (rules.permitted_includes, "api/y.c", "#include <lmdb.h>\n", "api/y.c:1"),
    (rules.permitted_includes, "api/y.c", '#include "storage/state/state.h"\n', "api/y.c:1"),
    (rules.permitted_includes, "api/y.c", '#include "raft/raft.h"\n', "api/y.c:1"),
    (rules.permitted_includes, "api/call/y.c", "#include <h2o.h>\n", "api/call/y.c:1"),
    (rules.permitted_includes, "api/call/y.c", '#include "api/http/route.h"\n', "api/call/y.c:1"),
    (rules.permitted_includes, "api/call/y.c", '#include "api/openapi/openapi.h"\n', "api/call/y.c:1"),
    (rules.permitted_includes, "api/openapi/y.c", "#include <h2o/http1.h>\n", "api/openapi/y.c:1"),
    (rules.permitted_includes, "coordd/y.c", "#include <lmdb.h>\n", "coordd/y.c:1"),
    (rules.permitted_includes, "coordd/y.c", "#include <h2o.h>\n", "coordd/y.c:1"),
    (rules.permitted_includes, "api/metrics/y.c", '#include "api/call/call.h"\n', "api/metrics/y.c:1"),
    (rules.permitted_includes, "api/call/y.c", '#include "api/server/server.h"\n', "api/call/y.c:1"),
    (rules.permitted_includes, "api/server/y.c", '#include "api/http/http.h"\n', "api/server/y.c:1"),
    (rules.permitted_includes, "api/http/y.c", '#include "api/etcd/rpc.h"\n', "api/http/y.c:1"),
    (rules.permitted_includes, "api/http/y.c", '#include "api/openapi/openapi.h"\n', "api/http/y.c:1"),
    (rules.permitted_includes, "api/mcp/y.c", '#include "api/http/http.h"\n', "api/mcp/y.c:1"),
    (rules.permitted_includes, "api/line/y.c", '#include "api/etcd/rpc.h"\n', "api/line/y.c:1"),
    (rules.shared_api_names_no_protocol, "api/call/y.c", 'int form = STREAM_ETCD;\n', "api/call/y.c:1"),
    (rules.shared_api_names_no_protocol, "api/metrics/y.c", 'int http_requests;\n', "api/metrics/y.c:1"),
    (rules.shared_api_names_no_protocol, "api/server/y.c", '/* gRPC needs this. */\n', "api/server/y.c:1"),
    (rules.h2o_internals_in_one_file, "api/http/y.c", 'void *y = socket->_cb.read;\n', "api/http/y.c:1"),
    (rules.short_files, "tests/y.py", "x\n" * 600, "tests/y.py"),
    (rules.short_functions, "api/y.c", "void y(void)\n{\n" + BODY * 69 + "}\n", "api/y.c:2"),
    (rules.nothing_left_over, "api/y.c", "/* " + "TO" + "DO: all of it */\n", "api/y.c:1"),
    (rules.nothing_left_over, "deploy/y.sh", "# " + "FIX" + "ME\n", "deploy/y.sh:1"),
    (rules.readmes, "api/y.c", "int y;\n", "api: no README.md"),
    (rules.working_links, "api/y.md", "```\n```\n[`x`](gone.md)\n", "api/y.md:3"),
    (rules.working_links, "api/y.md", "[x](../lib/README.md#comment)\n", "api/y.md:1"),
    (rules.working_links, "api/y.md", "# Here\n[x](#there)\n", "api/y.md:2"),
    (rules.formatted, "api/y.c", "int y( void );\n", "api/y.c"),
]


def plant(top, sample):
    for name, text in sample.items():
        path = top / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)


@pytest.mark.parametrize("rule", rules.RULES, ids=lambda rule: rule.__name__)
def test_a_good_tree_passes(tmp_path, rule):
    plant(tmp_path, GOOD | {"lib/base/y.c": "void y(void)\n{\n" + BODY * 68 + "}\n", "tests/README.md": "x\n",
                            "tests/y.py": "x\n" * 599})
    assert rule(tmp_path) == []


@pytest.mark.parametrize("rule, name, text, named", BROKEN, ids=lambda value: getattr(value, "__name__", None))
def test_a_broken_tree_is_found(tmp_path, rule, name, text, named):
    plant(tmp_path, GOOD | {name: text})
    complaints = rule(tmp_path)
    assert len(complaints) == 1 and complaints[0].startswith(named)


def archive_of(directory, name, text):
    (directory / f"{name}.c").write_text(text)
    subprocess.run(["gcc", "-O0", "-w", "-c", f"{name}.c", "-o", f"{name}.c.o"], cwd=directory, check=True)
    subprocess.run(["ar", "rcs", "sample.a", f"{name}.c.o"], cwd=directory, check=True)
    return directory / "sample.a"


def calls(function):
    return f"void {function}(); void use(void) {{ {function}(); }}\n"


@pytest.mark.parametrize("archive, function", [
    *(("lib", name) for name in ("clock_gettime", "gettimeofday", "time", "clock", "nanosleep", "rand", "random", "getrandom",
                                 "open", "fopen", "read", "write", "close", "unlink", "fprintf", "printf", "puts", "perror",
                                 "socket", "poll", "pthread_create", "pthread_mutex_lock", "getenv", "strdup", "strndup",
                                 "asprintf", "getline", "reallocarray", "aligned_alloc", "mmap", "exit", "signal", "localtime_r",
                                 "mdb_get", "h2o_send")),
    *(("storage", name) for name in ("h2o_send", "socket", "connect", "epoll_wait", "recvmsg")),
    *(("api", name) for name in ("mdb_get", "mdb_txn_begin")),
    *(("daemon", name) for name in ("mdb_get", "h2o_send")),
])
def test_a_forbidden_symbol_is_found(tmp_path, archive, function):
    assert symbols.RULES[archive](archive_of(tmp_path, "sample", calls(function))) == [f"sample.c.o needs {function}"]


@pytest.mark.parametrize("archive, name, function", [("lib", "check", "fputs"), ("lib", "y", "memcpy"), ("lib", "y", "malloc"),
                                                     ("storage", "y", "mdb_get"), ("api", "y", "h2o_send"),
                                                     ("daemon", "peers", "h2o_send"), ("daemon", "y", "clock_gettime")])
def test_a_permitted_symbol_passes(tmp_path, archive, name, function):
    assert symbols.RULES[archive](archive_of(tmp_path, name, calls(function))) == []


def test_what_the_archive_defines_itself_is_not_needed(tmp_path):
    assert symbols.lib_is_pure(archive_of(tmp_path, "y", "void open() {} void use(void) { open(); }\n")) == []


NODE = {
    "coordd/node/context.h": "struct node {\n    int now_ms, view;\n    struct disk_module disk;\n};\n",
    "coordd/node/disk/module.h": "struct disk_module {\n    struct saving saving;\n};\n",
    "coordd/node/disk/saving.h": "struct saving {\n    int bytes, sizes[2];\n};\n",
    "coordd/node/disk/saving.c": "node->disk.saving.bytes = 1;\nstruct saving *saving = &node->disk.saving;\n",
    "coordd/node/context.c": "node->now_ms = 1;\n",
    "coordd/node/reader.c": """const struct saving *saving = &node->disk.saving; /* node->now_ms = 1 */
        if (node->now_ms == 1 &&node->disk.saving.bytes >= 2) node->view = node->disk.saving.bytes;
        """,
}


@pytest.mark.parametrize("write", [
    "node->disk.saving.bytes = 1;", "node->disk.saving.bytes++;", "--node->disk.saving.bytes;", "node->disk.saving.bytes |= 1;",
    "node->disk.saving.sizes[i] += 1;", "x = node->disk.saving.bytes =\n0;", "struct saving *saving = &node->disk.saving;",
    "const int x = reset(&node->disk.saving);", "memset(node->disk.saving.sizes, 0, 1);", "node->now_ms = 1;"])
def test_a_foreign_write_to_the_node_is_found(tmp_path, write):
    plant(tmp_path, NODE | {"coordd/node/disk/backups.c": "\n" + write})
    complaints = rules.node_state_has_one_writer(tmp_path)
    assert len(complaints) == 1 and complaints[0].startswith("coordd/node/disk/backups.c:2")
