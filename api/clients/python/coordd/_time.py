"""The clock and durations."""

import functools
import math
import sys
import time
from collections.abc import Callable
from datetime import timedelta
from typing import Any

Duration = float | timedelta

# freezegun replaces time.monotonic in all modules, possibly before this one is imported. It does not look inside a partial.
monotonic: Callable[[], float] = functools.partial(getattr(sys.modules.get("freezegun.api"), "real_monotonic", time.monotonic))

_CLOCK: Any = getattr(time, "CLOCK_MONOTONIC" if sys.platform == "darwin" else "CLOCK_BOOTTIME", None)

if _CLOCK is not None:
    def now() -> float:
        """Unlike time.monotonic(), this clock keeps running while the machine is suspended."""
        return time.clock_gettime(_CLOCK)
else:
    now = monotonic


def seconds(duration: Duration) -> float:
    if isinstance(duration, timedelta):
        duration = duration.total_seconds()
    if isinstance(duration, bool) or not isinstance(duration, (int, float)):
        raise TypeError(f"a duration must be a number of seconds or a timedelta, not {duration!r}")
    if not 0 <= duration < math.inf:
        raise ValueError(f"a duration must be finite and not negative, but it is {duration!r}")
    return duration


def stall_limit(max_stall: Duration | None) -> float | None:
    return None if max_stall is None else math.inf if max_stall == math.inf else seconds(max_stall)


def milliseconds(duration: Duration) -> int:
    return math.ceil(round(seconds(duration) * 1000, 3))
