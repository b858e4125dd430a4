"""The tasks of the application. It knows nothing about coordd."""

import random
import sys
import time
from pathlib import Path

from asgiref.sync import sync_to_async
from django.db import connection
from django.dispatch import receiver
from django.tasks import signals, task


@receiver([signals.task_enqueued, signals.task_started, signals.task_finished])
def record(task_result, **_):
    with open("signals", "a") as file:
        print(task_result.id, task_result.status, file=file)
    if task_result.status == "SUCCESSFUL" and task_result.return_value == "break the receiver":
        raise RuntimeError


@task
def echo(value):
    return value


@task
def noise(size):
    return random.Random(0).randbytes(size).hex()


@task
def noise_after(file, size):
    while not Path(file).exists():
        time.sleep(0.02)
    return noise.func(size)


@task
def evaluate(name):
    return {"exit": sys.exit, "object": object, "nan": lambda: float("nan"), "long": lambda: {}["ü" * 50_000]}[name]()


@task
def query(sql):
    was_closed = connection.connection is None
    connection.cursor().execute(sql)
    return was_closed


@task(queue_name="mail")
async def query_async(sql):
    return await sync_to_async(query.func)(sql)


@task(takes_context=True)
def block(context, file):
    while context.attempt == 1 and not Path(file).exists():
        time.sleep(0.02)
    return [context.attempt, context.task_result.id]
