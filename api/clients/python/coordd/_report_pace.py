"""Decides when a worker sends its reports, and whether their claims wait. Both save log entries. This module does no I/O."""

from ._time import now

REPORT_GATHER = 0.002  # How long a worker waits for the handlers that it has just started. Their threads take turns.
REPORT_WAIT = 0.02  # How long the claim of a report waits for tasks.
BURST_TASKS = 4  # Fewer tasks probably arrived independently, and the next ones must not wait for their handlers.


class ReportPace:
    def __init__(self) -> None:
        self._gather_until = 0.0  # It is 0 once the latest handlers have ended, or have proved to be slow.
        self._others = 0  # How many handlers were running before those.
        self._slow = False  # The previous handlers took longer than REPORT_GATHER.
        self._busy_until = 0.0

    def started(self, running: int, added: int) -> None:
        """Notes that a claim has added handlers to those that were running."""
        self.gather_time(running)
        if not self._gather_until and added >= BURST_TASKS:
            self._gather_until, self._others = now() + REPORT_GATHER, running

    def gather_time(self, running: int) -> float:
        """Returns how long the next request may still be delayed, so that the handlers of one claim share it."""
        left = self._gather_until - now()
        if self._gather_until and (left <= 0 or running <= self._others):
            self._gather_until, self._slow = 0, left <= 0
        return left if self._gather_until and not self._slow else 0

    def waited(self, sent: float, found: bool) -> None:
        """Takes the outcome of a claim that waits."""
        self._busy_until = now() + REPORT_WAIT if found and now() - sent < REPORT_WAIT else 0

    def expects_tasks(self) -> bool:
        """Whether tasks keep arriving. Otherwise a report does not wait, because a wait that times out costs an entry."""
        return now() < self._busy_until
