"""The result backend. Each result is a key that expires."""

import logging
import math
import time
from collections import deque
from collections.abc import Callable, Collection, Iterable, Iterator
from dataclasses import replace
from functools import partial
from typing import Any, TypeVar

from celery import Celery, exceptions, states
from celery.backends.base import KeyValueStoreBackend
from celery.canvas import maybe_signature
from celery.result import GroupResult, allow_join_result
from celery.utils.time import get_exponential_backoff_interval
from kombu.exceptions import EncodeError
from kombu.utils.url import maybe_sanitize_url, parse_url

import coordd

from . import _bulk as bulk
from . import _large as large
from ._chords import Chord
from ._cluster import DURATION_MAX, connect
from ._deadlines import FAILOVER, in_task, within
from ._main_loop import MainLoop
from ._options import backend_times

Json = dict[str, Any]
T = TypeVar("T")
log = logging.getLogger("coordd")
CHORD_TTL = 30 * 86400  # A chord deletes its keys when it finishes, so this affects only abandoned ones.
ENDLESS_WAIT_OUTAGE = 30  # A wait without a timeout fails after an outage of this length.
PROBES = 50  # How many other results of a group are checked after each wait for a slow one.
READ_AHEAD = 8  # How many results are read while they arrive one by one.


def _ttl(expires: float | None) -> float | None:
    return max(expires, 1) if expires and expires <= DURATION_MAX else None


def _checked(value: str | bytes) -> bytes:
    data = value.encode() if isinstance(value, str) else value
    large.check_size("result", len(data))
    return data


def _broker_tls(settings: Any) -> Any:
    """Returns the TLS files of a coordd broker, or else whether such a broker uses TLS."""
    urls = [parse_url(url) for setting in (settings.broker_write_url, settings.broker_read_url)
            for url in (setting.split(";") if isinstance(setting, str) else setting or ())
            if url.startswith(("coordd://", "coordds://"))]
    files = next((url["ssl"] for url in urls if url.get("ssl")), None)
    return urls and (files or settings.broker_use_ssl or any(url["transport"] == "coordds" for url in urls))


class Backend(KeyValueStoreBackend):
    supports_autoexpire = supports_native_join = supports_result_compression = supports_failure_expires = True
    task_keyprefix, group_keyprefix, chord_keyprefix = "results/", "groups/", "chords/"
    # The stubs omit these attributes of the base class.
    app: Celery
    url: str
    expires: float | None
    always_retry: bool
    max_retries: float
    base_sleep_between_retries_ms: int
    max_sleep_between_retries_ms: int
    _get_result_meta: Callable[..., Json]
    _ensure_not_eager: Callable[[], None]

    def __init__(self, app: Celery, url: str | None = None, **options: Any) -> None:
        super().__init__(app=app, url=url or "coordd://", **options)
        # The backend sends the same token to the same cluster as the broker.
        ssl = _broker_tls(app.conf) if self.url.startswith("coordd://") else None
        self._client = connect([parse_url(each) for each in self.url.split(";")], app.conf.result_backend_transport_options,
                               *backend_times(app.conf), ssl=ssl)

    def __reduce__(self, args: tuple[Any, ...] = (), kwargs: Json | None = None) -> Any:
        return super().__reduce__(args, (kwargs or {}) | {"url": self.url, "expires": self.expires})  # type: ignore[call-arg]

    def as_uri(self, include_password: bool = False) -> str:
        return ";".join(each if include_password else maybe_sanitize_url(each) for each in self.url.split(";"))

    def exception_safe_to_retry(self, exc: Exception) -> bool:
        return isinstance(exc, (coordd.Unavailable, coordd.Unknown))

    def _retrying(self, function: Callable[..., T], *arguments: Any, end: float = math.inf) -> T:
        """Applies result_backend_always_retry, for which Celery has no method before 5.7."""
        retries = 0
        while True:
            try:
                return function(*arguments)
            except (coordd.Unavailable, coordd.Unknown):
                if not self.always_retry or retries >= self.max_retries or time.monotonic() >= end:
                    raise
            retries += 1
            time.sleep(get_exponential_backoff_interval(self.base_sleep_between_retries_ms, retries,
                                                        self.max_sleep_between_retries_ms, True) / 1000)

    def _key(self, key: str | bytes) -> str:
        return self._client.key(key if isinstance(key, str) else key.decode())

    def _unpack(self, entry: coordd.Entry | None) -> coordd.Entry | None:
        while entry and entry.value.startswith(large.MARK):
            try:
                return replace(entry, value=large.unpack_result(self._client, entry.value))
            except large.MissingParts:  # The result has just been replaced, or is expiring.
                latest = self._client.get(entry.key)
                entry = None if latest == entry else latest
        return entry

    def _write(self, key: str, data: bytes, ttl: float | None, is_final: Callable[[bytes], bool] = lambda _: False) -> None:
        """Replaces the value unless it is final, and deletes the parts of whichever value is not kept."""
        client = self._client
        entry: coordd.Entry | None = None
        value = large.pack_result(client, data, client.key(""), ttl)
        while entry is None or not is_final(entry.value):
            try:
                client.put(key, value, ttl=ttl, if_match=entry.revision if entry else None, if_none_match=not entry or None)
                break
            except coordd.Refused as error:
                if error.code != "precondition_failed":
                    large.discard_result(client, value)
                    raise
            if (entry := client.get(key)) and entry.value == value and value != data:
                return  # An earlier attempt of this request has succeeded.
        else:
            large.discard_result(client, value)
            return
        if entry:
            large.discard_result(client, entry.value)

    def _promptly(self, function: Callable[..., T], *arguments: Any) -> T:
        """A worker's main loop must not wait out an outage."""
        with within(FAILOVER if MainLoop.of_this_thread() else None, retries_only=True):
            return function(*arguments)

    def get(self, key: str | bytes) -> bytes | None:
        entry = self._promptly(lambda: self._unpack(self._client.get(self._key(key))))
        return entry.value if entry else None

    def mget(self, keys: Iterable[str | bytes]) -> list[bytes | None]:
        attempt = partial(self._retrying, self._promptly)
        entries = (attempt(self._unpack, each) for each in bulk.entries(self._client, map(self._key, keys), attempt))
        return [entry.value if entry else None for entry in entries]

    def set(self, key: str | bytes, value: str | bytes) -> None:
        self._write(self._key(key), _checked(value), _ttl(self.expires))

    def delete(self, key: str | bytes) -> None:
        if entry := self._client.get(self._key(key)):
            self._client.delete(entry.key)
            large.discard_result(self._client, entry.value)

    def mark_as_failure(self, *arguments: Any, **options: Any) -> None:
        MainLoop.store(partial(super().mark_as_failure, *arguments, **options))

    def mark_as_revoked(self, *arguments: Any, **options: Any) -> None:
        MainLoop.store(partial(super().mark_as_revoked, *arguments, **options))

    def mark_as_retry(self, *arguments: Any, **options: Any) -> None:
        MainLoop.store(partial(super().mark_as_retry, *arguments, **options))

    def _is_success(self, value: bytes) -> bool:
        try:
            return bool(self.decode(large.unpack_result(self._client, value))["status"] == states.SUCCESS)
        except large.MissingParts:
            return False

    def _encode_outcome(self, meta: Json) -> bytes:
        """A failure that is too large must still be stored, or its task would stay pending."""
        try:
            return _checked(self.encode(meta))
        except EncodeError as error:
            if meta["status"] not in states.EXCEPTION_STATES:
                raise
            dropped = {name: None for name in ("traceback", "children", "args", "kwargs") if name in meta}
            return _checked(self.encode(meta | dropped | {"result": self.prepare_exception(error)}))

    def _store_result(self, task_id: str, result: Any, state: str, traceback: str | None = None, request: Any = None,
                      **_: Any) -> Any:
        """A success is final, even if a second delivery of the task runs concurrently."""
        key = self._key(self.get_key_for_task(task_id))
        value = self._encode_outcome(self._get_result_meta(result, state, traceback, request) | {"task_id": task_id})
        expires = self.app.conf.get("result_failure_expires") if state == states.FAILURE else None
        ttl = _ttl(self.expires if expires is None else self.prepare_expires(expires))
        self._write(key, value, ttl, self._is_success)
        return result

    def _wait_for_change(self, key: str, seen: int, wait: float) -> None:
        """`seen` is the key's revision, or 0 if it was missing. Unlike a missing key, a list has a revision to wait from."""
        page = self._client.call("kv.list", {"prefix": key, "limit": 1, "keys_only": True})
        if page and seen == next((each["revision"] for each in page["keys"] if each["key"] == key), 0):
            self._client.call("kv.list", {"prefix": key, "limit": 1, "keys_only": True, "since": page["revision"], "wait": wait})

    def _before(self, end: float, function: Callable[..., T], *arguments: Any) -> T:
        """Retries a request of a wait until the wait's timeout."""
        def attempt() -> T:
            with within(end - time.monotonic() if end < math.inf else None if in_task() else ENDLESS_WAIT_OUTAGE):
                return function(*arguments)

        try:
            return self._retrying(attempt, end=end)
        except (coordd.Unavailable, coordd.Unknown) as error:
            if time.monotonic() < end - 1:  # The client gives up early if its next pause would exceed the deadline.
                raise
            raise exceptions.TimeoutError(f"The operation timed out: {error}") from error

    def get_many(self, task_ids: Iterable[str], timeout: float | None = None, interval: float | None = 0.5,
                 no_ack: bool = True, on_message: Callable[[Json], object] | None = None,
                 on_interval: Callable[[], object] | None = None, max_iterations: int | None = None,
                 READY_STATES: Collection[str] = states.READY_STATES, **_: Any) -> Iterator[tuple[str, Json]]:
        """Reads further ahead the more results it finds, and otherwise waits for one result.

        The number of reads therefore grows only linearly with the size of a group."""
        end = math.inf if timeout is None else time.monotonic() + timeout
        pending = deque((task_id, self._key(self.get_key_for_task(task_id)), 0) for task_id in task_ids)
        attempt, size, waits = partial(self._before, end), bulk.READS, 0
        while pending:
            window, unfinished = [pending.popleft() for _ in range(min(size, len(pending)))], []
            for (task_id, key, seen), entry in zip(window, bulk.entries(self._client, [key for _, key, _ in window], attempt)):
                if entry and entry.revision != seen and (entry := attempt(self._unpack, entry)):
                    meta = self.decode_result(entry.value)
                    if on_message:
                        on_message(meta)
                    if meta["status"] in READY_STATES:
                        yield task_id, meta
                        continue
                unfinished.append((task_id, key, entry.revision if entry else 0))
            pending.extendleft(reversed(unfinished))
            size = min(max(2 * (len(window) - len(unfinished)), READ_AHEAD), bulk.READS)
            if len(unfinished) < len(window):
                continue
            before = time.monotonic()
            if on_interval:
                self._before(end, on_interval)  # It reads all unfinished parents, so a large chord gets longer waits.
            if (start := time.monotonic()) >= end:
                raise exceptions.TimeoutError("The operation timed out.")
            if waits == max_iterations:
                return
            wait = min(max(interval or 0.5, 4 * (start - before)), end - start, 60)
            key, seen = pending[0][1:]
            self._before(end, self._wait_for_change, key, seen, wait)
            if time.monotonic() - start >= 0.9 * wait:
                pending.rotate(-len(unfinished))
                size, waits = PROBES, waits + 1

    def wait_for_pending(self, result: Any, *arguments: Any, **options: Any) -> Any:
        self._ensure_not_eager()
        callback, propagate = options.pop("callback", None), options.pop("propagate", True)
        for _, meta in self.get_many([result.id], *arguments, **options):
            result._maybe_set_cache(meta)
            if meta["status"] in states.PROPAGATE_STATES and options.get("on_interval"):
                options["on_interval"]()  # It raises the exception of a failed parent, which is the cause.
        return result.maybe_throw(propagate=propagate, callback=callback)

    def iter_native(self, result: Any, **options: Any) -> Iterator[tuple[str | None, Any]]:  # type: ignore[override]
        self._ensure_not_eager()
        tasks = {each.id: each for each in result.results if not isinstance(each, GroupResult)}
        yield from ((task_id, each._cache) for task_id, each in tasks.items() if each._cache)
        for task_id, meta in self.get_many([task_id for task_id, each in tasks.items() if not each._cache], **options):
            tasks[task_id]._maybe_set_cache(meta)
            yield task_id, meta
        for each in result.results:
            if isinstance(each, GroupResult):
                list(self.iter_native(each, **options))  # Celery would wait for its members without a timeout.
                yield each.id, each.results

    def _chord(self, group_id: str) -> Chord:
        expires = self.prepare_expires(self.app.conf.get("result_chord_expires"))
        return Chord(self._client, self._key(self.get_key_for_chord(group_id)) + "/", _ttl(expires and max(expires, CHORD_TTL)))

    def apply_chord(self, header_result_args: Any, body: Any, **_: Any) -> None:
        """Only a header with nested groups needs its shape stored. Inspecting a lazy header would consume its generator."""
        group_id, members = header_result_args[:2]
        if type(members) in (list, tuple) and any(isinstance(each, GroupResult) for each in members):
            header = self.app.GroupResult(*header_result_args)
            self._write(self._key(self.get_key_for_group(group_id)), _checked(self.encode({"result": header.as_tuple()})),
                        self._chord(group_id).ttl)

    def set_chord_size(self, group_id: str, chord_size: int) -> None:
        self._chord(group_id).set_size(chord_size)

    def add_to_chord(self, chord_id: str, result: Any) -> None:
        self._chord(chord_id).grow()

    def on_chord_part_return(self, request: Any, state: str, result: Any, **_: Any) -> None:
        if not (request.group and request.id):
            return
        chord = self._chord(request.group)
        part = {"task_id": request.id, "index": request.group_index, "status": state, "result": self.encode_result(result, state)}
        if not (size := self._retrying(chord.record, request.id, self._encode_outcome(part))):
            return
        callback = maybe_signature(request.chord, app=self.app)
        assert callback is not None
        try:
            callback.delay(self._retrying(self._header_results, request.group, size))
        except Exception as error:
            log.exception("chord %s failed", request.group)
            wrapped = error if isinstance(error, exceptions.ChordError) else exceptions.ChordError(f"Callback error: {error!r}")
            self.chord_error_from_stack(callback, wrapped)
        try:
            chord.delete()
        except coordd.Error as error:  # If this failed the task, Celery would report the part again and repeat the callback.
            log.warning("could not delete the keys of chord %s: %s", request.group, error)

    def _header_results(self, group_id: str, size: int) -> list[Any]:
        parts = [self.decode_result(each) for each in self._chord(group_id).parts()]
        if len(parts) < size:
            raise exceptions.ChordError("some results of the header have expired; raise result_chord_expires")
        parts.sort(key=lambda part: math.inf if part["index"] is None else int(part["index"]))
        for part in parts:
            if part["status"] in states.PROPAGATE_STATES:
                raise exceptions.ChordError(f"Dependency {part['task_id']} raised {part['result']!r}") from part["result"]
        if (header := self.restore_group(group_id)) is not None:
            self.save_group(group_id, header)  # From now on, it expires like a result.
            with allow_join_result():
                return list(header.join_native(timeout=self.app.conf.result_chord_join_timeout))
        return [part["result"] for part in parts]
