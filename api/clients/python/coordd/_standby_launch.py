"""Starts the standby process, detached from the application."""

import os
import re
import sys
from contextlib import ExitStack, suppress

from ._standby_table import APPLICATION_BYTE, SIZE, STANDBY_BYTE, Table
from ._threads import original

SHELL = "/bin/sh"
# The empty package avoids importing the whole library. Its path may lead into a zip file.
PROGRAM = ("import sys; sys.modules['coordd'] = package = type(sys)('coordd'); package.__path__ = [sys.argv[1]]; "
           "from coordd._standby_main import main; main(sys.argv[2])")
PACKAGE = [os.path.abspath(path) for path in sys.modules[__name__.rpartition(".")[0]].__path__]


def _anonymous_file() -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create("coordd-standby")
    import ctypes  # Portable builds of Python lack the function even if the C library has it.
    return int(ctypes.CDLL(None).memfd_create(b"coordd-standby", 1))


def _spawn(descriptor: int) -> None:
    """An intermediate process exits immediately, so os.wait() never sees the standby. A shell does that sooner than Python."""
    python, arguments = [sys.executable, "-SPBc"], [PACKAGE[0], os.readlink("/proc/self")]
    if os.access(SHELL, os.X_OK):
        command = [SHELL, "-c", 'trap "" HUP INT TERM; "$@" &', "sh", *python, PROGRAM, *arguments]
    else:
        command = [*python, "import posix; posix.fork() and posix._exit(0); " + PROGRAM, *arguments]
    variables = {name: value for name, value in os.environ.items()
                 if name == "PYTHONHOME" or not name.startswith(("PYTHON", "COORDD_"))}
    # The detour through 0 clears the close-on-exec flag even if the descriptor is already 3.
    files = [(os.POSIX_SPAWN_DUP2, descriptor, 0), (os.POSIX_SPAWN_DUP2, 0, 3),
             *[(os.POSIX_SPAWN_OPEN, number, os.devnull, os.O_RDWR, 0) for number in range(3)]]
    child = original("os", "posix_spawn")(command[0], command, variables, file_actions=files, setpgroup=0)
    with suppress(ChildProcessError):  # The application ignores or handles SIGCHLD.
        original("os", "waitpid")(child, 0)


def launch() -> tuple[Table, int]:
    """Returns the table and its descriptor. The standby exits when that descriptor is closed."""
    if sys.platform != "linux":
        raise OSError("it needs Linux")
    if getattr(sys, "frozen", False) or not re.fullmatch(r"(python|pypy)[\d.]*[dt]*", os.path.basename(sys.executable or "")):
        raise OSError(f"sys.executable ({sys.executable!r}) is not a plain Python interpreter")
    import fcntl
    with ExitStack() as undo:
        descriptor = _anonymous_file()
        undo.callback(os.close, descriptor)
        os.ftruncate(descriptor, SIZE)
        table = Table(descriptor)
        undo.callback(table.close)
        # This lock ends with exit or exec. Unlike a pipe, it is not inherited by a fork.
        fcntl.lockf(descriptor, fcntl.LOCK_EX, 1, APPLICATION_BYTE)
        _spawn(descriptor)
        undo.pop_all()
    return table, descriptor


def relaunch(descriptor: int) -> bool:
    """Starts a new standby for an existing table. Returns False if the previous one is still alive."""
    import fcntl
    try:
        fcntl.lockf(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, STANDBY_BYTE)
    except (BlockingIOError, PermissionError):
        return False
    fcntl.lockf(descriptor, fcntl.LOCK_UN, 1, STANDBY_BYTE)
    _spawn(descriptor)
    return True
