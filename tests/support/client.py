"""What tests of the command line ask of its processes, and of the lock that it holds."""

from pathlib import Path

from tests.support.node import until


def ended(process, limit_s=120.0):
    """(exit code, standard output, standard error)"""
    out, error = process.communicate(timeout=limit_s)
    return process.returncode, out, error


def holders(node, name="job"):
    return node.request("GET", f"/v1/locks/{name}")[2]["holders"]


def lines(path):
    return path.read_text().splitlines() if path.exists() else []


def state_and_parent(pid):
    """Returns the state letter and the parent's pid of a process, or (None, None) if it does not exist."""
    try:
        state, parent = Path(f"/proc/{pid}/stat").read_bytes().rsplit(b")", 1)[1].split()[:2]
    except (FileNotFoundError, ProcessLookupError, PermissionError):
        return None, None
    return state.decode(), int(parent)


def alive(pid):
    """Not even as a zombie that somebody else has to bury."""
    return state_and_parent(pid)[0] not in (None, "Z")


def keeper_of(process, *others):
    """Its child beside those."""
    def keepers():
        everyone = sorted(int(entry.name) for entry in Path("/proc").iterdir() if entry.name.isdigit())
        return [pid for pid in everyone if pid not in others and state_and_parent(pid)[1] == process.pid]

    return until(keepers, "it has a keeper")[0]


# It says who it is, and has a process in a session of its own, which may not obey SIGTERM.
FAMILY = """setsid sh -c 'echo $$ >>pids; while :; do sleep 0.1; done' & echo $$ >>pids; wait"""
STUBBORN = FAMILY.replace("echo", 'trap "" TERM; echo', 1)


def pids(tmp_path, count=2):
    return until(lambda: len(lines(tmp_path / "pids")) >= count and [int(pid) for pid in lines(tmp_path / "pids")], "they run")
