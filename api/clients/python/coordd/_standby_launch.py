"""Starts the standby process, detached from the application."""

import functools
import os
import re
import signal
import sys
from contextlib import ExitStack

from . import _forks as forks
from . import _uwsgi as uwsgi
from ._signals import suppress
from ._standby_table import APPLICATION_BYTE, SIZE, STANDBY_BYTE, Table
from ._threads import original

SHELL = "/bin/sh"
# The empty package avoids importing the whole library. Its path may lead into a zip file.
PROGRAM = ("import sys; sys.modules['coordd'] = package = type(sys)('coordd'); package.__path__ = [sys.argv[1]]; "
           "from coordd._standby_main import main; main(sys.argv[2])")
PACKAGE = [os.path.abspath(path) for path in sys.modules[__name__.rpartition(".")[0]].__path__]
PR_GET_CHILD_SUBREAPER = 37
FORK_DELAY = 1.0  # A process that was forked for one short job has ended by then, and never pays for a second interpreter.
WAIT_BY_ID = ("multiprocessing", "billiard", "subprocess")  # These packages wait only for their own children.
_would_disturb = False


def _adopts_orphans() -> bool:
    with suppress(ImportError, OSError, AttributeError):
        import ctypes
        ctypes.CDLL(None).prctl(PR_GET_CHILD_SUBREAPER, ctypes.byref(subreaper := ctypes.c_int()), 0, 0, 0)
        if subreaper.value:
            return True
    return os.getpid() == 1


def _before_fork() -> None:
    """A parent that handles SIGCHLD, as gunicorn does, reaps the children that it does not know."""
    global _would_disturb
    caller = sys._getframe().f_back
    if caller and caller.f_globals.get("__name__", "").partition(".")[0] not in WAIT_BY_ID:
        _would_disturb |= signal.getsignal(signal.SIGCHLD) == signal.SIG_DFL and _adopts_orphans()


def would_disturb() -> bool:
    """Whether the standby would be adopted by a program that calls os.fork, and that expects only its own children."""
    return _would_disturb


def _anonymous_file() -> int:
    if hasattr(os, "memfd_create"):
        return os.memfd_create("coordd-standby")
    import ctypes  # Portable builds of Python lack the function even if the C library has it.
    return int(ctypes.CDLL(None).memfd_create(b"coordd-standby", 1))


def _spawn(descriptor: int, delay: float = 0) -> None:
    """An intermediate process exits immediately, so os.wait() never sees the standby. A shell does that sooner than Python."""
    python, process = [uwsgi.interpreter(), "-SPBc"], os.readlink("/proc/self")
    if os.access(SHELL, os.X_OK):
        pause = f"sleep {delay:.3f}; test -e /proc/{process} &&" if delay else ""
        script = f'trap "" HUP INT QUIT TERM USR1 USR2; ({pause} exec "$@" {process}) &'
        command = [SHELL, "-c", script, "sh", *python, PROGRAM, PACKAGE[0]]
    else:
        command = [*python, "import posix; posix.fork() and posix._exit(0); " + PROGRAM, PACKAGE[0], process]
    variables = {name: value for name, value in os.environ.items()
                 if name == "PYTHONHOME" or not name.startswith(("PYTHON", "COORDD_"))}
    # The detour through 0 clears the close-on-exec flag even if the descriptor is already 3.
    files = [(os.POSIX_SPAWN_DUP2, descriptor, 0), (os.POSIX_SPAWN_DUP2, 0, 3),
             *[(os.POSIX_SPAWN_OPEN, number, os.devnull, os.O_RDWR, 0) for number in range(3)]]
    for number in map(int, os.listdir("/proc/self/fd")):
        with suppress(OSError):
            if number > 3 and os.get_inheritable(number):
                files.append((os.POSIX_SPAWN_CLOSE, number))
    spawn = functools.partial(original("os", "posix_spawn"), command[0], command, file_actions=files, setpgroup=0)
    children: list[int] = []
    try:
        children.extend(map(spawn, [variables]))  # Unlike with an assignment, no signal handler runs before the ID is stored.
        _reap(children)
    finally:
        _reap(children)


def _reap(children: list[int]) -> None:
    while children:
        with suppress(ChildProcessError):  # The application ignores or handles SIGCHLD.
            original("os", "waitpid")(children[-1], 0)
        children.pop()


def launch(ttl: float) -> tuple[Table, int]:
    """Returns the table and its descriptor. The standby exits when that descriptor is closed."""
    if sys.platform != "linux":
        raise OSError("it needs Linux")
    if getattr(sys, "frozen", False) or not re.fullmatch(r"(python|pypy)[\d.]*[dt]*", os.path.basename(uwsgi.interpreter())):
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
        _spawn(descriptor, min(FORK_DELAY, ttl / 10) if forks.generation() else 0)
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


if sys.platform == "linux":
    os.register_at_fork(before=_before_fork)
