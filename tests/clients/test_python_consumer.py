"""The Python library's claims without a handler."""

import os
import queue
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.support.cluster import free_ports
from tests.support.node import Node, until
from tests.support.python_library import coordd


@pytest.fixture
def client(tmp_path):
    with Node(tmp_path) as node, coordd.Client(f"http://127.0.0.1:{node.port}", standby=False) as connected:
        yield connected


def counts(client, name, *states):
    return [client.call("queue.get", {"queue": name})[state] for state in states]


def test_close_sends_the_outcomes_and_signals_the_other_tasks(client):
    inbox = queue.Queue()
    client.enqueue_many("a", [{"payload": number} for number in range(5)])
    with client.consume("a", inbox.put, on_error=inbox.put, prefetch=3) as consumer:
        first, second, third = (inbox.get(timeout=60) for _ in range(3))
        if (child := os.fork()) == 0:
            consumer.close()
            os._exit(0)
        os.waitpid(child, 0)
        assert counts(client, "a", "claimed") == [3]
        consumer.update([], prefetch=3)
        consumer.complete(first, "result")
        consumer.fail(first, ValueError("too late"))
        consumer.fail(second, coordd.Permanent())
    assert counts(client, "a", "done", "dead", "claimed") == [1, 1, 1] and third.lost.is_set() and inbox.empty()
    assert client.result("a", first.id) == "result"
    consumer.complete(third)
    until(lambda: counts(client, "a", "ready") == [3], "the task whose work has stopped is released")


def test_closing_the_client_releases_no_task_whose_work_continues(client):
    inbox, finish, loop = queue.Queue(), threading.Event(), client._engine.loop
    client.enqueue("consumed")
    client.enqueue("handled")
    with ThreadPoolExecutor() as pool, client.consume("consumed", inbox.put, on_error=print, ttl=600):
        pool.submit(client.work, "handled", lambda task: inbox.put(task) or finish.wait(), ttl=600)
        assert inbox.get(timeout=60) and inbox.get(timeout=60)
        client.close()
        until(loop.is_closed, "the background thread has ended")
    claimed = counts(client, "consumed", "claimed") + counts(client, "handled", "claimed")
    finish.set()
    assert claimed == [1, 1]


def test_a_removed_queue_is_not_claimed_from_with_a_report(client):
    inbox = queue.Queue()
    for name in "aab":
        client.enqueue(name)
    with client.consume("a", inbox.put, on_error=inbox.put) as consumer:
        task = inbox.get(timeout=60)
        consumer.update("b", prefetch=1)
        consumer.complete(task)
        assert inbox.get(timeout=60).queue == "b"


def test_losses_and_rejections_are_reported(client):
    inbox = queue.Queue()
    client.enqueue("a")
    with client.consume("a", inbox.put, on_error=inbox.put, ttl=3):
        client.call("lease.revoke", {"id": inbox.get(timeout=60).lease})
        assert isinstance(inbox.get(timeout=60), coordd.Lost) and isinstance(inbox.get(timeout=60), coordd.Task)
    with client.consume("a" * 300, inbox.put, on_error=inbox.put):
        assert isinstance(inbox.get(timeout=60), coordd.Refused)


def test_a_lost_task_holds_up_its_group_until_it_has_an_outcome(client):
    inbox = queue.Queue()
    for closes in False, True:
        client.enqueue_many(name := f"closes-{closes}", [{"group": "g"}] * 2)
        with client.consume(name, inbox.put, on_error=inbox.put, ttl=600) as consumer:
            task = inbox.get(timeout=60)
            client.call("queue.cancel", {"queue": name, "id": task.id, "grace": 0})
            with pytest.raises(coordd.Lost):
                task.progress("late")
            assert isinstance(inbox.get(timeout=60), coordd.Lost)
            until(lambda: counts(client, name, "waiting_claims") == [1], "the consumer claims again")
            assert inbox.empty()
            if not closes:
                consumer.complete(task)
                consumer.complete(inbox.get(timeout=60))
        assert not client.call("queue.claim", {"queue": name})["tasks"] and counts(client, name, "done") == [int(not closes)]


def test_closing_does_not_report_a_stop_for_a_task_whose_loss_is_unnoticed(client):
    inbox = queue.Queue()
    client.enqueue_many("unnoticed", [{"group": "g"}] * 2)
    with client.consume("unnoticed", inbox.put, on_error=print, ttl=600):
        client.call("queue.cancel", {"queue": "unnoticed", "id": inbox.get(timeout=60).id, "grace": 0})
    assert not client.call("queue.claim", {"queue": "unnoticed"})["tasks"]


def test_an_exception_of_the_callback_fails_the_attempt(client):
    client.enqueue("a", max_attempts=1)
    with client.consume("a", lambda _: 1 / 0, on_error=print):
        until(lambda: counts(client, "a", "dead") == [1], "the task is dead")


def test_an_outcome_survives_an_outage_that_is_longer_than_the_ttl(tmp_path, caplog):
    inbox, (port,) = queue.Queue(), free_ports(1)
    with (Node(tmp_path, "--listen", f"127.0.0.1:{port}") as node, coordd.Client(f"http://127.0.0.1:{port}") as patient,
          coordd.Client(f"http://127.0.0.1:{port}", timeout=1, standby=False) as client,
          client.consume("a", inbox.put, on_error=print, ttl=6) as consumer):
        patient.enqueue("a")
        task = inbox.get(timeout=60)
        node.kill9()
        consumer.complete(task)
        expiry = time.time() + 6
        until(lambda: any(each.created > expiry for each in caplog.records), "a request fails after the TTL", pause_s=0.1)
        node.start()
        until(lambda: not inbox.empty() or counts(patient, "a", "done") == [1], "the attempt has ended", pause_s=0.1)
        assert inbox.empty()
