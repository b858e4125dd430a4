"""The clients of an imaginary shop. Each one runs in its own thread until `stop` is set."""

import itertools
import json
import random
import threading
from collections.abc import Callable
from functools import partial

import coordd


class Shop:
    def __init__(self, client: coordd.Client, prefix: str, stop: threading.Event) -> None:
        self.c, self.prefix, self.stop = client, prefix, stop
        self.mail, self.dead_letters = f"{prefix}mail", f"{prefix}mail-dead"
        self.thumbnails, self.reports = f"{prefix}thumbnails", f"{prefix}reports"
        self.often, self.nightly = f"{prefix}sales-report", f"{prefix}nightly-export"
        self.group, self.breaker, self.keys = f"{prefix}web", f"{prefix}payments", f"{prefix}shop/"
        self.orders = itertools.count(48201)

    def set_up(self) -> None:
        c = self.c
        c.call("queue.put", {"queue": self.mail, "max_attempts": 3, "backoff": 1, "dead_letter": self.dead_letters})
        c.call("schedule.put", {"schedule": self.often, "queue": self.reports, "every": 20, "payload": {"report": "sales"}})
        c.call("schedule.put", {"schedule": self.nightly, "queue": self.reports, "cron": "0 3 * * *",
                                "time_zone": "Europe/Berlin"})
        c.call("group.put", {"group": self.group, "shards": 24})
        c.call("breaker.put", {"name": self.breaker, "consecutive": 5, "open_for": 15})
        for region in ("eu", "us"):
            c.put(f"{self.keys}config/{region}/database", json.dumps({"host": f"db.{region}.example", "pool": 20}))
            c.put(f"{self.keys}config/{region}/currency", "EUR" if region == "eu" else "USD")
        for flag in ("new-checkout", "gift-cards", "search-v2"):
            c.put(f"{self.keys}flags/{flag}", random.choice(("on", "off")))
        c.enqueue(self.mail, {"to": "ada.example.com", "template": "welcome"})

    def clean_up(self) -> None:
        for schedule in (self.often, self.nightly):
            self.c.call("schedule.delete", {"schedule": schedule})
        for queue in (self.mail, self.dead_letters, self.thumbnails, self.reports):
            try:
                self.c.call("queue.delete", {"queue": queue, "force": True})
            except coordd.Refused as error:
                if error.code != "queue_not_found":
                    raise
        self.c.call("group.delete", {"group": self.group, "force": True})
        self.c.call("kv.delete_prefix", {"prefix": self.keys})

    def clients(self) -> list[Callable[[], object]]:
        """Returns one function for each client. The caller runs it again whenever it returns."""
        return [
            # This is the wait-for chain: checkout waits for billing, which waits for the migration.
            partial(self.hold, "migration-42", ["db/schema"], 45),
            partial(self.hold, "billing-1", ["accounts/17", "db/schema"], 2, delay=0.5),
            partial(self.hold, "checkout-1", ["orders/48200", "accounts/17"], 2, delay=1),
            partial(self.hold, "checkout-2", ["accounts/17"], 2, delay=1),
            *(partial(self.hold, f"ci-{number}", ["deploy"], 6) for number in (1, 2, 3, 4)),
            *(partial(self.lead, number) for number in (1, 2, 3)),
            *(partial(self.c.work, self.mail, self.send_mail, worker=f"mailer-{number}", concurrency=2, stop=self.stop)
              for number in (1, 2)),
            partial(self.c.work, self.thumbnails, self.work_slowly, worker="resizer-1", stop=self.stop),
            partial(self.c.work, self.reports, self.work_slowly, worker="reporter-1", stop=self.stop),
            *(partial(self.serve, number) for number in (1, 2, 3, 4)),
            self.take_order, self.crash, self.hand_over_shards, self.call_payments,
        ]

    def hold(self, owner: str, names: list[str], seconds: float, delay: float = 0) -> None:
        """Acquires the locks one after the other, and then holds them all."""
        if self.stop.wait(delay):
            return
        with self.c.lock(self.prefix + names[0], owner=owner, stop=self.stop) as held:
            if names[1:]:
                self.hold(owner, names[1:], seconds)
            else:
                self.stop.wait(seconds)
            held.check()

    def lead(self, number: int) -> None:
        with self.c.campaign(f"{self.prefix}scheduler", candidate=f"scheduler-{number}", value=f"10.0.3.{number}:9000",
                             stop=self.stop):
            self.stop.wait(30)

    def take_order(self) -> None:
        order = next(self.orders)
        address = f"customer{order % 97}{'.' if random.random() < 0.01 else '@'}example.com"
        self.c.enqueue(self.mail, {"to": address, "template": "receipt", "order": order})
        if order % 3 == 0:  # This is more than the only resizer can handle, so the queue falls behind.
            self.c.enqueue(self.thumbnails, {"image": f"uploads/{order}.jpg"}, ttl=600)
        self.c.put(f"{self.keys}carts/{order}", json.dumps({"items": random.randint(1, 5)}), ttl=60)
        self.stop.wait(random.expovariate(4))

    def send_mail(self, task: coordd.Task) -> object:
        if "@" not in task.payload["to"]:
            raise coordd.Permanent("SMTP 553: invalid address")
        self.stop.wait(random.uniform(0.1, 0.8))
        if random.random() < 0.15:
            raise coordd.Retry("SMTP 421: too many connections", after=2)
        return {"sent": True}

    def work_slowly(self, task: coordd.Task) -> None:
        for percent in (25, 50, 75):
            task.progress({"percent": percent})
            self.stop.wait(1)

    def serve(self, number: int) -> None:
        with self.c.member(self.group, f"web-{number}", address=f"10.0.1.{number}:8080", zone=f"eu-{number % 2 + 1}",
                           version="2.41", load=lambda: random.randint(5, 60)) as me:
            while not me.lost.is_set() and not self.stop.wait(1):
                pass

    def crash(self) -> None:
        """Joins the group but never sends a heartbeat, so the member becomes suspect and then fails."""
        self.c.call("group.join", {"group": self.group, "id": "web-5", "address": "10.0.1.5:8080", "zone": "eu-2",
                                   "version": "2.42", "ttl": 3})
        self.stop.wait(60)

    def hand_over_shards(self) -> None:
        """Acknowledges the shards that members are asked to give up. A real member would first stop working on them."""
        response = self.c.call("group.shards", {"group": self.group})
        for shard in response["shards"] if response else []:
            if shard["state"] == "revoking" and shard["token"]:
                self.c.call("group.shard_ack", {"group": self.group, "number": shard["number"], "token": shard["token"]})
        self.stop.wait(3)

    def call_payments(self) -> None:
        """Reports calls to a payment provider that has an outage after every 30 calls."""
        for call in range(36):
            self.c.call("breaker.report", {"name": self.breaker, "ok": int(call < 30), "failed": int(call >= 30)})
            if self.stop.wait(1):
                return
