"""Celery's broker and result backend for coordd:// and coordds://. It needs Celery.

Installing the library registers both. Importing this module does the same for a copy that is not installed."""

from typing import TYPE_CHECKING

from celery.app.backends import BACKEND_ALIASES
from celery.signals import worker_init, worker_ready, worker_shutdown
from kombu.transport import TRANSPORT_ALIASES

from . import _sending
from ._cluster import SCHEMES
from ._main_loop import MainLoop

if TYPE_CHECKING:
    from celery.worker.consumer import Consumer
    from celery.worker.worker import WorkController


def _on_worker_init(sender: "WorkController", **_: object) -> None:
    from ._worker import prepare  # A producer does not need Celery's worker modules.

    prepare(sender)


def _on_worker_ready(sender: "Consumer", **_: object) -> None:
    MainLoop.start(sender)


def _on_worker_shutdown(**_: object) -> None:
    MainLoop.stop()


TRANSPORT_ALIASES.update(dict.fromkeys(SCHEMES, "coordd.celery._broker:Transport"))
BACKEND_ALIASES.update(dict.fromkeys(SCHEMES, "coordd.celery._backend:Backend"))
_sending.install()
worker_init.connect(_on_worker_init)
worker_ready.connect(_on_worker_ready)
worker_shutdown.connect(_on_worker_shutdown)
