"""A scheduler that lets several beats run, of which one is active. Set `beat_scheduler` to "coordd"."""

import json
import logging
from contextlib import suppress
from datetime import datetime
from importlib.metadata import entry_points
from typing import Any

from celery import Celery, beat
from celery.exceptions import ImproperlyConfigured
from kombu.utils.imports import symbol_by_name

import coordd

from . import _runs as runs
from ._broker import Transport
from ._cluster import Cluster
from ._deadlines import WHOLE_OUTAGE, within

__all__ = ["Scheduler"]
log = logging.getLogger("coordd")
CHECK_INTERVAL = 5.0
SCHEDULERS = "celery.beat_schedulers"
INTERRUPTIONS = (coordd.Lost, coordd.Unavailable, coordd.Unknown)


class _StoredScheduler(beat.Scheduler):
    """Runs `beat_schedule`, and keeps the last run of each entry in a key, from which the next leader continues."""

    def __init__(self, app: Celery, cluster: Cluster, term: coordd.Term, **options: Any) -> None:
        self._cluster, self._term = cluster, term
        self._interruption: BaseException | None = None
        super().__init__(app, **options)

    def setup_schedule(self) -> None:
        self.merge_inplace(self.app.conf.beat_schedule)
        self.install_default_entries(self.schedule)
        stored = {each.key: each.value for each in self._cluster.entries(self._cluster.key("beat", ""))}
        changes = []
        for entry in self.schedule.values():
            if value := stored.pop(self._key(entry), None):
                last_run, entry.total_run_count = json.loads(value)
                entry.last_run_at = datetime.fromisoformat(last_run).astimezone(self.app.timezone)
            else:
                changes.append(self._record(entry))
        self._cluster.apply_fenced(changes + [{"op": "kv.delete", "key": key} for key in stored], self._term)

    def _key(self, entry: beat.ScheduleEntry) -> str:
        return self._cluster.key("beat", str(entry.name))

    def _record(self, entry: beat.ScheduleEntry) -> dict[str, str]:
        return {"op": "kv.put", "key": self._key(entry), "value": json.dumps([str(entry.last_run_at), entry.total_run_count])}

    def apply_entry(self, entry: beat.ScheduleEntry, producer: Any = None) -> None:
        """Records the run after it has been sent. If this beat ends in between, the next one sends it with the same keys."""
        identity = json.dumps([self._key(entry), entry.total_run_count, entry.last_run_at and entry.last_run_at.timestamp()])
        with runs.sending(runs.Run(identity, self._term)):
            super().apply_entry(entry, producer)
        if self._interruption:
            raise self._interruption
        self._cluster.apply_fenced([self._record(self.schedule[str(entry.name)])], self._term)

    def apply_async(self, *arguments: Any, **options: Any) -> Any:
        """Celery wraps the errors of a run and only logs them. A run that an outage has interrupted must not be recorded."""
        try:
            return super().apply_async(*arguments, **options)
        except Exception as error:
            cause: BaseException | None = error
            while cause and not isinstance(cause, INTERRUPTIONS):
                cause = cause.__context__
            self._interruption = cause
            raise


class Scheduler(beat.Scheduler):
    """Campaigns for leadership, and creates the actual scheduler for each term, so that it starts from current data."""

    def __init__(self, app: Celery, lazy: bool = False, **options: Any) -> None:
        super().__init__(app, lazy=True, **options)
        with app.connection_for_write() as connection:
            if not isinstance(transport := connection.transport, Transport):
                raise ImproperlyConfigured("the beat scheduler of coordd needs a coordd:// or coordds:// URL as the broker")
            self._cluster = transport.cluster
        name = app.conf.get("coordd_beat_scheduler")
        self._other = name and symbol_by_name(name, {each.name: each.value for each in entry_points(group=SCHEDULERS)})
        self._options = options
        self._term: coordd.Term | None = None
        self._active: beat.Scheduler | None = None

    def _lead(self) -> beat.Scheduler:
        election = f"{self._cluster.namespace}.beat"
        self._term = self._cluster.background.campaign(election, wait=60).acquire()
        log.info("beat is active: it leads the election %s", election)
        if not self._other:
            return _StoredScheduler(self.app, self._cluster, self._term, **self._options)
        other: beat.Scheduler = self._other(app=self.app, **self._options)
        other.sync_every_tasks = 1  # Otherwise, the next leader would repeat the runs of several minutes.
        return other

    def tick(self, *_: Any, **__: Any) -> float:
        try:
            with within(WHOLE_OUTAGE):
                self._active = self._active or self._lead()
                assert self._term
                self._term.check()
                return min(self._active.tick() or 0, CHECK_INTERVAL)
        except coordd.Held:
            return 0
        except INTERRUPTIONS as error:
            log.warning("beat is on standby: %s", error)
            self.close()
            return 1

    def close(self) -> None:
        active, term, self._active, self._term = self._active, self._term, None, None
        try:
            if active:
                active.close()
        finally:
            if term:
                with suppress(coordd.Lost):
                    term.release()
