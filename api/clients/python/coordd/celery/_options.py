"""The transport options, including those that an application has kept from Redis."""

import functools
import logging
from collections.abc import Collection, Mapping
from typing import Any

from celery.exceptions import ImproperlyConfigured

from ._deadlines import ONE_ROUND, WHOLE_OUTAGE

DEFAULT_TTL = 60
DEFAULT_TIMEOUT = 30.0
AGING_PRIORITY_MAX = 15  # Up to this number, an old backlog overtakes urgent tasks.
PRIORITY_MAX = 255 - AGING_PRIORITY_MAX
ORDERS = ("round_robin", "priority", "sorted")
KOMBU_OPTIONS = ("max_retries", "interval_start", "interval_step", "interval_max", "connect_retries_timeout", "errback",
                 "callback", "retry_errors", "on_revive")  # kombu applies these by itself.
BROKER_OPTIONS = (*KOMBU_OPTIONS, "token_file", "ttl", "reverse_priority", "priority_steps", "queue_order_strategy",
                  "socket_timeout", "socket_connect_timeout")
BACKEND_OPTIONS = ("token_file", "global_keyprefix", "socket_timeout", "retry_policy")
REDIS_SETTINGS = ("redis_backend_use_ssl", "redis_backend_health_check_interval", "redis_max_connections", "redis_username",
                  "redis_password", "redis_retry_on_timeout", "redis_socket_connect_timeout", "redis_socket_keepalive")
REDIS_SOCKET_TIMEOUT = 120  # Celery's default, which is too long to wait at every outage.
HINTS = {"visibility_timeout": "workers renew their tasks, and the broker's option ttl sets when those of a dead worker return",
         "global_keyprefix": "separate applications by the path of the URL, as in coordd://HOST/shop",
         "redis_backend_use_ssl": "use a coordds:// URL",
         "result_chord_ordered": "the results of a chord are always in order"}


@functools.cache
def _warn_once(place: str, name: str) -> None:
    logging.getLogger("coordd").warning("coordd ignores %s in %s; %s", name, place, HINTS.get(name, "you can remove it"))


def _warn_about_others(place: str, options: Mapping[str, Any], known: Collection[str]) -> None:
    for name in list(options):
        if name not in known:
            _warn_once(place, name)


def _seconds(options: Mapping[str, Any], name: str) -> float | None:
    """Programs that read their settings from variables, such as Airflow, pass numbers as strings."""
    value = options.get(name)
    try:
        if value is None or float(value) >= 0:
            return min(float(value or 0), WHOLE_OUTAGE) or None
    except (TypeError, ValueError):
        pass
    raise ImproperlyConfigured(f"{name} must be a number of seconds, but it is {value!r}")


class BrokerOptions:
    def __init__(self, options: Mapping[str, Any], connection_timeout: float | None) -> None:
        _warn_about_others("broker_transport_options", options, BROKER_OPTIONS)
        ttl = options.get("ttl", DEFAULT_TTL)
        self.ttl = _seconds(options, "ttl") if isinstance(ttl, str) else ttl
        self.timeout = _seconds(options, "socket_timeout") or DEFAULT_TIMEOUT
        self.connect_timeout = _seconds(options, "socket_connect_timeout") or min(
            float(connection_timeout or self.timeout), _seconds(options, "socket_timeout") or WHOLE_OUTAGE)
        self.order: str = options.get("queue_order_strategy") or ORDERS[0]
        if self.order not in ORDERS:
            _warn_once("broker_transport_options", f"queue_order_strategy={self.order!r}")
            self.order = ORDERS[0]
        self._reverse = options.get("reverse_priority", False)
        try:
            self._steps = [int(step) for step in options.get("priority_steps") or ()]
        except (TypeError, ValueError):
            _warn_once("broker_transport_options", f"priority_steps={options['priority_steps']!r}")
            self._steps = []

    def task_priority(self, priority: int) -> int:
        """Converts the priority of a message to that of its task."""
        if self._steps:
            priority = max((step for step in self._steps if 0 <= step <= priority), default=0)
        if self._reverse:
            priority = PRIORITY_MAX - priority
        return priority and priority + AGING_PRIORITY_MAX


def _policy_duration(policy: Mapping[str, Any]) -> float:
    """Returns the time that the Redis backend spends on retries, whose defaults these are."""
    limit = _seconds(policy, "timeout") or WHOLE_OUTAGE
    if (retries := policy.get("max_retries", 20)) is None or retries > WHOLE_OUTAGE:
        return limit
    start, step, longest = policy.get("interval_start", 0), policy.get("interval_step", 1), policy.get("interval_max", 1)
    return max(min(limit, float(sum(min(start + step * count, longest) for count in range(int(retries))))), ONE_ROUND)


def backend_times(settings: Mapping[str, Any]) -> tuple[float, float]:
    """Returns the timeout of a request, and the limit that also applies to running tasks and to waits for results."""
    options = settings["result_backend_transport_options"]
    _warn_about_others("result_backend_transport_options", options, BACKEND_OPTIONS)
    for name in filter(settings.get, REDIS_SETTINGS):
        _warn_once("Celery's settings", name)
    timeout = _seconds(options, "socket_timeout")
    if settings.get("redis_socket_timeout") != REDIS_SOCKET_TIMEOUT:
        timeout = timeout or _seconds(settings, "redis_socket_timeout")
    if policy := options.get("retry_policy"):
        ceiling = _policy_duration(policy)
        return timeout or max(ceiling, DEFAULT_TIMEOUT), ceiling
    timeout = timeout or DEFAULT_TIMEOUT
    counts_retries = settings["result_backend_always_retry"] and settings["result_backend_max_retries"] != float("inf")
    return timeout, timeout if counts_retries else WHOLE_OUTAGE
