"""Random requests for a small tree, in which conflicts, watches and denied requests are frequent."""

import random

from tests.zookeeper import wire
from tests.zookeeper.wire import ALL, OPEN, Mode, Op, Request, Watches

ALICE, BOB = "alice:one", "bob:two"
IDENTITIES = [("world", "anyone"), ("digest", wire.digest_id(ALICE)), ("digest", wire.digest_id(BOB)), ("auth", ""),
              ("ip", "127.0.0.1"), ("ip", "127.0.0.0/8"), ("ip", "192.0.2.0/24"), ("x509", "CN=alice")]
INVALID_IDENTITIES = [("world", "alice"), ("digest", "alice"), ("ip", "127.0.0"), ("unknown", "alice")]
NAMES = ["a", "a", "a", "a-b", "ü"]
DAY_MS = 86_400_000
LARGE_SIZES = [16_384, 60_000, 300_000, 1_040_000]


class LargeData(bytes):
    def __repr__(self) -> str:
        return f"<{len(self)} bytes>"


class RandomRequests(random.Random):
    def __init__(self, seed: int, request_mb: int) -> None:
        super().__init__(seed)
        self.habits = random.Random(f"habits {seed}")  # Pings and sizes do not change which requests a seed draws.
        self.ping_shares = [self.habits.choice([0, 0.1, 0.6]) for _ in range(3)]
        self.request_mb = request_mb
        self.root = f"/seed-{seed}"
        self.created = [f"{self.root}/a"]

    def rarely(self) -> bool:
        return self.random() < 0.1

    def flag(self) -> bool:
        return self.random() < 0.5

    def new_path(self) -> str:
        return "/".join([self.root, *self.choices(NAMES, k=self.choice([1, 1, 2, 2, 3]))])

    def path(self) -> str:
        return self.choice(self.created[-6:]) if self.flag() else self.new_path()

    def path_or_root(self) -> str:
        return self.root if self.rarely() else self.path()

    def data(self) -> bytes | None:
        return self.choice([None, b"", self.randbytes(5), b"text"])

    def enlarged(self, request: Request, parts: int = 1) -> Request:
        """Gives a write large data. The whole request stays within the servers' limit."""
        if request.op == Op.MULTI:
            inner = [Request(part[0], part[-1]) for part in request.fields[:-1]]
            return wire.multi(*(self.enlarged(each, len(inner)) for each in inner))
        if request.op not in (Op.CREATE, Op.CREATE2, Op.SET_DATA):
            return request
        size = self.habits.choice(LARGE_SIZES) * self.habits.randint(1, self.request_mb) // parts - self.habits.randrange(200)
        return Request(request.op, (request.fields[0], LargeData(self.habits.randbytes(size)), *request.fields[2:]))

    def with_habits(self, client: int, requests: list[Request]) -> list[Request]:
        """Adds the client's pings before, between and after the requests, and enlarges a few of them."""
        def pings() -> list[Request]:
            return [wire.PING for _ in range(2) if self.habits.random() < self.ping_shares[client]]

        result = pings()
        for request in requests:
            result += [self.enlarged(request) if self.habits.random() < 0.05 else request, *pings()]
        return result

    def version(self) -> int:
        return self.choice([-1, -1, -1, -1, 0, 0, 1, 2, -2])

    def acl(self) -> wire.Acl:
        if self.random() < 0.7:
            return OPEN
        if self.rarely():
            return self.choice([[], [(ALL, *self.choice(INVALID_IDENTITIES))]])
        entries = [(self.randrange(32), *each) for each in self.choices(IDENTITIES, k=self.randrange(3))]
        # One client can always change the ACL again, so that no part of the tree stays locked.
        return [*entries, *entries[:self.rarely()], (ALL, "digest", wire.digest_id(BOB))]

    def create(self) -> Request:
        mode = self.choice([Mode.PERSISTENT] * 6 + list(Mode))
        # A container gets no children, because the servers would delete it at different times.
        path = self.new_path() + ("-container" if mode == Mode.CONTAINER else "/" * self.rarely())
        return wire.create(path, self.data(), mode, self.acl(), DAY_MS, stat=self.flag())

    def delete(self) -> Request:
        return wire.delete(self.path(), self.version())

    def set_data(self) -> Request:
        return wire.set_data(self.path_or_root(), self.data(), self.version())

    def multi(self) -> Request:
        kinds = [self.create, self.delete, self.set_data, lambda: wire.check(self.path_or_root(), self.version())]
        return wire.multi(*(part() for part in self.choices(kinds, k=self.randrange(4))))

    def read(self) -> Request:
        path, watch = self.path_or_root(), self.flag()
        return self.choice([wire.exists(path, watch), wire.get_data(path, watch), wire.get_children(path, watch, self.flag())])

    def other(self) -> Request:
        path, kind = self.path_or_root(), self.choice(list(Watches))
        reads = [read(self.path()) for read in self.choices([wire.get_data, wire.get_children], k=self.randrange(1, 4))]
        return self.choice([
            wire.set_acl(self.path(), self.acl(), self.version()), wire.get_acl(path), wire.multi_read(*reads),
            wire.get_ephemerals(path), wire.count_descendants(path), wire.add_watch(path, self.flag()),
            wire.check_watches(path, kind), wire.remove_watches(path, kind), self.choice([wire.sync(path), wire.WHO_AM_I])])

    def pipeline(self) -> list[Request]:
        kinds = [self.create, self.delete, self.set_data, self.multi, self.read, self.other]
        return [kind() for kind in self.choices(kinds, [3, 3, 1, 2, 4, 5], k=self.choice([1, 1, 3, 8]))]
