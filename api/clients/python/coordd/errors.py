"""The errors that the library raises, and the exceptions with which a task handler ends an attempt."""

from datetime import timedelta
from typing import Any


class Error(Exception):
    """The base class of the errors that the library raises."""


class _Problem(Error):
    def __init__(self, problem: dict[str, Any]) -> None:
        super().__init__(problem)
        self.problem = problem
        self.status: int = problem.get("status", 0)
        self.code: str = problem.get("code", "")

    def __str__(self) -> str:
        return f"{self.problem.get('detail', 'the request was rejected')} ({self.status} {self.code})"


class Held(_Problem):
    """Another client holds the lock or leads the election, and the wait has ended."""

    @property
    def holder(self) -> dict[str, Any] | None:
        """The holder or leader, if the node reported one."""
        holder = self.problem.get("holder") or self.problem.get("leader")
        return holder if isinstance(holder, dict) else None


class Refused(_Problem):
    """The cluster rejected the request and changed nothing. `code` identifies the cause, and `problem` is the whole response."""


class Lost(Error):
    """The grant has ended or may end soon, so the work that it protects must stop."""

    def __init__(self, name: str, reason: str) -> None:
        super().__init__(name, reason)
        self.name, self.reason = name, reason

    def __str__(self) -> str:
        return f"lost {self.name}: {self.reason}"


class Unavailable(Error):
    """No node could serve the request. It was certainly not executed."""


class Unknown(Error):
    """The request may have been executed. Repeat it with `idempotency_key` within 10 minutes to find out."""

    def __init__(self, message: str, idempotency_key: str | None) -> None:
        super().__init__(message, idempotency_key)
        self.idempotency_key = idempotency_key

    def __str__(self) -> str:
        return str(self.args[0])


class Stopped(Error):
    """The `stop` event was set while the blocking client was waiting for a lock or a leadership term."""


class Closed(Stopped, Unavailable):
    """The client was closed during a wait."""

    def __str__(self) -> str:
        return "the client was closed"


class ClosedBeforeGrant(Closed, Lost):
    """An asyncio client was closed while it waited for a grant. Programs catch this as either Unavailable or Lost."""


class TaskFailed(Error):
    """The task whose result was awaited is dead, cancelled or expired. `task` is the node's description of it."""

    def __init__(self, task: dict[str, Any]) -> None:
        super().__init__(task)
        self.task = task
        self.state: str = task["state"]

    def __str__(self) -> str:
        cause = self.task["cancel_reason"] or self.task["error"] or self.task["dead_reason"]
        return f"task {self.task['queue']}/{self.task['id']} is {self.state}" + (f": {cause}" if cause else "")


class Retry(Exception):
    """Fails the attempt. The task runs again `after` the given time instead of after the queue's backoff."""

    def __init__(self, message: str = "", *, after: float | timedelta | None = None) -> None:
        super().__init__(message)
        self.after = after


class Release(Exception):
    """Returns the task to the queue without counting a failure."""

    def __init__(self, *, delay: float | timedelta | None = None) -> None:
        super().__init__()
        self.delay = delay


class Permanent(Exception):
    """Fails the task without further attempts."""
