"""An ordinary Celery application. celery_workers.py runs it, and passes its settings in TEST_CELERY."""

import json
import os
import random
import signal
import time
from pathlib import Path

from celery import Celery, shared_task
from celery.exceptions import Reject, SoftTimeLimitExceeded
from kombu import Exchange, Queue
from kombu.common import Broadcast

if "without_import" not in os.environ.get("TEST_CELERY", ""):  # Only an installed library registers itself.
    import coordd.celery  # noqa: F401


def create(settings):
    created = Celery("shop")
    created.conf.update(settings)
    return created


app = create(json.loads(os.environ.get("TEST_CELERY", "{}")))
if app.conf.get("with_exchanges"):  # Only the workers know these bindings.
    app.conf.task_queues = [Queue("celery"), Queue("mail", routing_key="mail"), Broadcast("everyone"),
                            Queue("feeds", Exchange("news", "topic"), routing_key="feed.#")]


@shared_task(name="echo")
def echo(value):
    return value


@shared_task(name="times")
def times(left, right):
    return left * right


@shared_task(name="noise")
def noise(size):
    return random.Random(size).randbytes(size).hex()


@shared_task(name="crash", acks_late=True, reject_on_worker_lost=True)
def crash():
    os.kill(os.getpid(), signal.SIGKILL)


@shared_task(name="note")
def note(label):
    with open("runs", "a") as runs:
        runs.write(f"{label} -\n")


@shared_task(name="clock")
def clock():
    return time.time()


@shared_task(name="fail")
def fail(length=1):
    raise ValueError("x" * length)


@shared_task(name="retry", bind=True)
def retry(self):
    if self.request.retries < 2:
        raise self.retry(countdown=0.05)
    return self.request.retries


@shared_task(name="reject", bind=True, acks_late=True)
def reject(self, requeue):
    if not self.request.delivery_info["redelivered"]:
        raise Reject(requeue=requeue)
    return "redelivered"


@shared_task(name="record", bind=True, acks_late=True)
def record(self, label, until_file=None):
    """Notes each run in the working directory, and then waits until the file exists."""
    try:
        with open("runs", "a") as runs:
            runs.write(f"{label} {self.request.hostname.partition('@')[0]}\n")
        if until_file:
            self.update_state(state="WAITING")
        while until_file and not Path(until_file).exists():
            time.sleep(0.05)
    except SoftTimeLimitExceeded:
        return "interrupted"
    return label
