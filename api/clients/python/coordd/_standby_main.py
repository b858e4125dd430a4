"""The standby process. It stays small until a renewal is almost overdue, and only then imports the rest of the library."""

import fcntl
import os
import signal
import time
from contextlib import suppress

from ._standby_table import APPLICATION_BYTE, PROBLEM, PULSE, STANDBY_BYTE, Table
from ._time import now

DESCRIPTOR = 3
POLL = 0.1
IMPORT_LEAD = 1.0
STATUS_AGE = 0.002


class Application:
    """The process whose grants the standby renews."""

    def __init__(self, process: str, table: Table) -> None:
        self._table = table
        self._status = os.open(f"/proc/{process}/status", os.O_RDONLY)
        self._checked, self._running = 0.0, False

    def running(self) -> bool:
        """Returns False while the application is stopped, and exits if it has ended."""
        if now() - self._checked > STATUS_AGE:
            self._checked = self._table.numbers[PULSE] = now()
            with suppress(BlockingIOError, PermissionError):
                fcntl.lockf(DESCRIPTOR, fcntl.LOCK_EX | fcntl.LOCK_NB, 1, APPLICATION_BYTE)
                os._exit(0)
            status = os.pread(self._status, 1024, 0)
            if b"\nUid:\t%d\t" % os.getuid() not in status:  # The standby must not keep privileges that the application drops.
                self._table.put_report(PROBLEM, 1, "this process has changed its user ID")
                os._exit(0)
            self._running = b"\nstate:\tt" not in status.lower()
        return self._running


def main(process: str) -> None:
    # A supervisor may signal every process of a service, whose grants must last through its grace period.
    for number in (signal.SIGHUP, signal.SIGINT, signal.SIGQUIT, signal.SIGTERM, signal.SIGUSR1, signal.SIGUSR2):
        signal.signal(number, signal.SIG_IGN)
    os.closerange(DESCRIPTOR + 1, max(map(int, os.listdir("/proc/self/fd"))) + 1)
    os.setsid()
    os.chdir("/")
    table = Table(DESCRIPTOR)
    fcntl.lockf(DESCRIPTOR, fcntl.LOCK_EX, 1, STANDBY_BYTE)  # The reports must have only one writer.
    table.put_report(PROBLEM, 1, "")
    try:
        application = Application(process, table)
        while not (application.running() and table.overdue(now() + IMPORT_LEAD)):
            time.sleep(POLL)
        from ._standby_renewals import serve
        serve(table, application.running, POLL)
    except Exception as error:
        table.put_report(PROBLEM, 1, repr(error)[:300])
