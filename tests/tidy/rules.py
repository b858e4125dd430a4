"""Rules for the sources that can be read off the files. Each rule takes the top directory and returns complaints,
one line each; no complaint means that the rule is kept. test_rules.py applies them, and proves each able to fail."""

import os
import re
import subprocess
from pathlib import Path

FILE_LINES_MAX, FUNCTION_LINES_MAX = 600, 70

TOP_DIRECTORIES = {"coordd", "lib", "api", "storage", "tests", "deploy", ".ci", ".github"}
TOP_FILES = {"CMakeLists.txt", "README.md", "LICENSE", ".clang-format", ".clang-tidy", ".dockerignore", ".gitignore"}
PRODUCT = ("lib/", "storage/", "api/", "coordd/")

C_LIBRARY = {"assert.h", "inttypes.h", "limits.h", "stdalign.h", "stdarg.h", "stdbool.h", "stddef.h", "stdint.h",
             "stdio.h", "stdlib.h", "string.h"}
NETWORK = re.compile(r"^(sys/socket|sys/un|sys/epoll|netinet/|arpa/|netdb|h2o|jansson|openssl/)")
DATABASE = re.compile(r"^lmdb")

# directory -> (own headers it may include, whether it may include a system header)
PERMISSIONS = {
    "lib/base/": (("base/",), lambda header, _: header in C_LIBRARY),
    "lib/raft/": (("base/", "raft/"), lambda header, _: header in C_LIBRARY),
    "lib/coord/": (("base/", "coord/"), lambda header, _: header in C_LIBRARY),
    "storage/": (("base/", "coord/", "raft/", "storage/"), lambda header, _: not NETWORK.match(header)),
    "api/call/": (("base/", "coord/", "api/call/", "api/metrics/"),
                  lambda header, _: not DATABASE.match(header) and not header.startswith("h2o")),
    "api/http/": (("base/", "coord/", "api/"), lambda header, _: not DATABASE.match(header)),
    "api/": (("base/", "coord/", "api/"), lambda header, _: not DATABASE.match(header) and not header.startswith("h2o")),
    "coordd/client/": (("base/", "coord/", "storage/", "coordd/"),
                       lambda header, _: not DATABASE.match(header) and not header.startswith("h2o")),
    "coordd/": (("base/", "coord/", "raft/", "storage/", "api/", "coordd/"),
                lambda header, file: not DATABASE.match(header) and not header.startswith("jansson")
                and (not header.startswith("h2o") or Path(file).stem.startswith("peer"))),
}


def files(top):
    """Paths below top, as text: what git tracks, or all there is where there is no git."""
    listing = subprocess.run(["git", "-C", str(top), "ls-files", "-z"], capture_output=True, text=True, check=False)
    if (Path(top) / ".git").exists() and listing.returncode == 0:
        names = [name for name in listing.stdout.split("\0") if name]
    else:
        names = [str(path.relative_to(top)) for path in Path(top).rglob("*")
                 if path.is_file() and not re.match(r"(\.git/|build|coordd-data)", str(path.relative_to(top)))]
    return sorted(name for name in names if (Path(top) / name).is_file())


def lines_of(top, name):
    return (Path(top) / name).read_text(encoding="utf-8", errors="replace").splitlines()


def written(top):
    """Files that people wrote and read: no licence, no corpus of bytes, nothing that a released version left."""
    return [name for name in files(top) if name != "LICENSE" and "/corpus/" not in name
            and not re.match(r"tests/released/\w+/", name)]


def sources(top):
    return [name for name in files(top) if name.endswith((".c", ".h"))]


def known_places(top):
    found = []
    for name in files(top):
        head, _, rest = name.partition("/")
        if (head not in TOP_DIRECTORIES) if rest else (head not in TOP_FILES):
            found.append(f"{name}: the top level has no such thing")
        page = name.startswith("api/guide/") and name.endswith(".md")
        if name.startswith(PRODUCT) and not name.endswith((".c", ".h", "/README.md")) and "/ui/" not in name and not page:
            found.append(f"{name}: neither code nor README.md")
    return found


def permitted_includes(top):
    found = []
    for name in sources(top):
        room = next((room for room in PERMISSIONS if name.startswith(room)), None)
        if room is None:
            continue
        own, system = PERMISSIONS[room]
        for number, line in enumerate(lines_of(top, name), 1):
            include = re.match(r'\s*#\s*include\s*(["<])([^">]+)[">]', line)
            if not include:
                continue
            quote, header = include.groups()
            if not (header.startswith(own) if quote == '"' else system(header, name)):
                found.append(f"{name}:{number}: {room} may not include {header}")
    return found


ENGINE_PARTS = r"lease/|issuer/|txn|retry|watch|journal|auth|blocked_request|object|page|waiters|scratch"


def engine_names_no_primitive(top):
    """The engine reaches primitives only through `struct primitive`. ENGINE_PARTS are its files below primitive/."""
    engine = re.compile(rf"lib/coord/(?!primitives\.c|legacy/|primitive/(?!{ENGINE_PARTS}))")
    include = re.compile(rf'\s*#\s*include\s*"(coord/(legacy/|primitive/(?!{ENGINE_PARTS}))[^"]*)"')
    return [f"{name}:{number}: the engine may not include {found[1]}; add a hook to struct primitive"
            for name in sources(top) if engine.match(name)
            for number, line in enumerate(lines_of(top, name), 1) if (found := include.match(line))]


def short_files(top):
    """A long file is only a warning, so that a file is split by its jobs and not by its line count."""
    return [f"{name}: {count} lines; check whether it does more than one job" for name in written(top)
            if (count := len(lines_of(top, name))) >= FILE_LINES_MAX]


def short_functions(top):
    """clang-format puts the braces of a function, and of nothing else, alone into the first column."""
    found = []
    for name in sources(top):
        start = None
        for number, line in enumerate(lines_of(top, name), 1):
            if line == "{":
                start = number
            elif line == "}" and start is not None:
                if number - start + 1 > FUNCTION_LINES_MAX:
                    found.append(f"{name}:{start}: a function of {number - start + 1} lines, {FUNCTION_LINES_MAX} are the limit")
                start = None
    return found


LEFT_OVER = re.compile(r"\b(" + "|".join(("TO" + "DO", "FIX" + "ME", "XX" + "X", "HA" + "CK")) + r")\b")


def nothing_left_over(top):
    return [f"{name}:{number}: {line.strip()}" for name in written(top)
            for number, line in enumerate(lines_of(top, name), 1) if LEFT_OVER.search(line)]


def readmes(top):
    """Every folder has a README, except for the folders that only sort the files of a test suite by area."""
    directories = {os.path.dirname(name) for name in written(top)
                   if "/ui/" not in name and "/seeds-" not in name and not name.startswith(".")
                   and not re.match(r"tests/(unit|script|sim|mutants)/.*/", name)} - {""}
    return [f"{directory}: no README.md" for directory in sorted(directories)
            if not (Path(top) / directory / "README.md").is_file()]


NODE = "coordd/node/"
NODE_MODULES = {"apply", "request", "leader", "cluster", "disk", "time", "readiness"}  # All else is the context.
NODE_SHARED = {"arena", "turn", "payload", "view"}  # Scratch space and metrics, which every module may write.
COMMENT_OR_STRING = re.compile(r"""/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'""", re.S)
NODE_ACCESS = re.compile(r"""(?P<before>\+\+|--|(?<!&)&|\b(?:memset|memcpy|memmove|snprintf)\()?\(?
                             \bnode->(?P<path>\w+(?:(?:\.|->)\w+|\[[^]]*\])*)
                             \)?\s*(?P<after>\+\+|--|(?:[-+*/%&|^]|<<|>>)?=(?!=))?""", re.X)


def code_of(top, name):
    """Returns the file without its comments and strings, with the line numbers intact."""
    return COMMENT_OR_STRING.sub(lambda match: " " + "\n" * match[0].count("\n"), "\n".join(lines_of(top, name)))


def node_structs(code):
    """Maps each struct of the node to the .c file beside its definition, and to the struct types of its members."""
    return {tag: (name[:-1] + "c", {member: kind for kind, member in re.findall(r"\bstruct (\w+) \*?(\w+)", body)})
            for name, text in code.items()
            for tag, body in re.findall(r"^struct (\w+) \{(.*?)^\};", text, re.S | re.M)}


def owner_of(path, structs):
    """The owner of node->a.b.c is that of the innermost struct among node, a and b, if a is a module."""
    owner, members = structs["node"]
    parts = re.findall(r"\w+", path)
    for member in parts[:2] if parts[0] in NODE_MODULES else []:
        if members.get(member) not in structs:
            break
        owner, members = structs[members[member]]
    return owner


def node_state_has_one_writer(top):
    """A part of struct node is changed only by the file that owns it (coordd/node/context.h).

    Taking the address of a module's state counts as a change, except to initialize a pointer to const."""
    code = {name: code_of(top, name) for name in sources(top) if name.startswith(NODE)}
    structs = node_structs(code)
    if "node" not in structs:
        return [f"{NODE}: struct node was not found"] if code else []
    context = structs["node"][0]
    found = []
    for name, text in code.items():
        for access in NODE_ACCESS.finditer(text):
            path, owner = access["path"], owner_of(access["path"], structs)
            writes = access["before"] or access["after"]
            if access["before"] == "&":
                statement = re.split(r"[;{}]", text[:access.start()])[-1]
                writes = owner != context and not re.fullmatch(r"\s*const [^()]*\*\w+ =\s*", statement)
            allowed = {owner, NODE + "startup.c", NODE + "context.h"} if owner == context else {owner}
            if writes and name not in allowed and re.match(r"\w+", path)[0] not in NODE_SHARED:
                line = text.count("\n", 0, access.start()) + 1
                found.append(f"{name}:{line}: only {owner} may change node->{path}")
    return found


def formatted(top):
    names = sources(top)
    if not names:
        return []
    done = subprocess.run(["clang-format", "--dry-run", "-Werror", *names], cwd=top, capture_output=True, text=True, check=False)
    bad = sorted({line.split(":", 1)[0] for line in done.stderr.splitlines() if "code should be clang-formatted" in line})
    if done.returncode and not bad:
        return [done.stderr.strip()]
    return [f"{name}: run clang-format -i on it" for name in bad]


RULES = (known_places, permitted_includes, engine_names_no_primitive, short_files, short_functions, nothing_left_over, readmes,
         node_state_has_one_writer, formatted)
