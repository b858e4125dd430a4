"""Seeded random requests for test_differential.py, with etcd's revisions and lease IDs."""

import random

LONG = b"k/a/".ljust(700, b"x")
LONGEST = LONG.ljust(4096, b"y")
# etcd sorts at most 12 keys stably. With more, the order of keys that tie would be arbitrary.
KEYS = [b"\0", b"a", b"k/", b"k/a", b"k/a\0", b"k/a/b", LONG + b"z", LONGEST, b"k/b", b"k/\xff", b"k0", b"\xff\xff"]
RANGES = [(b"k/", b"k0"), (b"k/a", b"k/b"), (b"k/a", b"k/a\0"), (b"k/b", b"z"), (b"a", b"k/a/"), (b"x", b"y"), (b"k/a", b"\0"),
          (b"\0", b"\0"), (b"k/b", b"k/a"), (b"k/a", b"k/a"), (b"a", LONGEST), (LONGEST, LONGEST + b"yy"), (LONG + b"z", b"z")]
VALUES = [b"", b"0", b"1", b"10", b"2", b"\0\xff", b"long " * 60]
FUTURE = 10**15  # a revision that neither server reaches
UNKNOWN_LEASES = [12345, -1]  # IDs that neither server grants


class RandomRequests:
    """The caller keeps `revisions` and `leases` up to date. `leases` includes those that have been revoked."""

    def __init__(self, seed):
        self.random = random.Random(seed)
        self.revisions, self.leases = [], []
        self.may_fail = self.has_nested_put = False

    def chance(self, probability):
        return self.random.random() < probability

    def risk(self, probability):
        """Decides whether to add a part that can fail. There is one per request, so that only one error is correct."""
        taken = self.may_fail and self.chance(probability)
        self.may_fail &= not taken
        return taken

    def revision(self):
        return self.random.choice(self.revisions[-self.random.choice([3, 10, 100]):])

    def lease(self):
        return self.random.choice(self.leases[-4:] if self.leases and self.chance(0.9) else UNKNOWN_LEASES)

    def key(self):
        return b"" if self.risk(0.01) else self.random.choice(KEYS)

    def selection(self, range_probability):
        if self.chance(range_probability):
            return dict(zip(("key", "range_end"), self.random.choice(RANGES)))
        return {"key": self.key()}

    def flags(self, probability, *names):
        return {name: True for name in names if self.chance(probability)}

    def range(self):
        request = self.selection(0.75) | self.flags(0.15, "keys_only", "count_only", "serializable")
        if self.chance(0.4):
            request["limit"] = self.random.choice([1, 1, 2, 3, 100, -1, 2**62])
        if self.chance(0.5):
            request["sort_target"] = self.random.choice(["KEY", "VERSION", "CREATE", "MOD", "VALUE"])
            # With a limit and no order, etcd sorts only the first keys of the range.
            request["sort_order"] = self.random.choice(["ASCEND", "DESCEND"] + ["NONE"] * ("limit" not in request))
        for bound in ("min_mod_revision", "max_mod_revision", "min_create_revision", "max_create_revision"):
            if self.chance(0.1):
                request[bound] = self.revision() if self.chance(0.9) else self.random.choice([-1, FUTURE])
        if self.risk(0.3):
            request["revision"] = self.revision() if self.chance(0.9) else self.random.choice([-1, FUTURE])
        return request

    def put(self):
        request = {"key": self.key(), "value": self.random.choice(VALUES)} | self.flags(0.5, "prev_kv")
        if self.risk(0.3):
            request["lease"] = self.lease()
        elif self.risk(0.2):
            request |= self.random.choice([{"ignore_value": True, "value": b""}, {"ignore_lease": True},
                                           {"ignore_value": True, "value": b"", "ignore_lease": True}])
        elif self.risk(0.03):
            request |= self.random.choice([{"ignore_value": True, "value": b"1"}, {"ignore_lease": True, "lease": self.lease()}])
        return request

    def delete_range(self):
        return self.selection(0.25) | self.flags(0.5, "prev_kv")

    def compare(self):
        revision = self.revision() if self.chance(0.6) else self.random.choice([0, 0, 0, -1, FUTURE])
        operands = {"VERSION": {"version": self.random.randrange(-1, 4)}, "CREATE": {"create_revision": revision},
                    "MOD": {"mod_revision": revision}, "VALUE": {"value": self.random.choice(VALUES)},
                    "LEASE": {"lease": self.lease() if self.chance(0.6) else 0}}
        target = self.random.choice(list(operands))
        operand = operands[target] if self.chance(0.9) else self.random.choice([{}, *operands.values()])
        result = self.random.choice(["EQUAL", "NOT_EQUAL", "GREATER", "LESS"])
        return self.selection(0.3) | operand | {"target": target, "result": result}

    def operation(self, depth):
        if self.risk(0.005):
            return {}
        kind = self.random.choice(["range", "range", "put", "put", "delete_range"] + ["txn"] * (depth < 3))
        # etcd overlooks two deletions of a key that the transaction also puts, whereas coordd rejects them as duplicates:
        # one in a nested transaction after a nested put, and one whose range has no end.
        if kind == "delete_range" and depth > 1 and self.has_nested_put:
            kind = "range"
        self.has_nested_put |= kind == "put" and depth > 1
        request = self.txn(depth + 1) if kind == "txn" else getattr(self, kind)()
        if kind == "delete_range" and request.get("range_end") == b"\0":
            request["range_end"] = KEYS[-1] + b"\0"
        if request.get("revision") == -1:
            del request["revision"]  # In a transaction, etcd reports a negative revision as compacted.
        return {f"request_{kind}": request}

    def txn(self, depth=1):
        if depth == 1 and self.risk(0.01):
            return {"success": [{"request_range": {"key": b"a"}}] * 1025}
        request = {"compare": [self.compare() for _ in range(self.random.choice([0, 1, 1, 1, 2]))]}
        for branch in ("success", "failure"):
            request[branch] = [self.operation(depth) for _ in range(self.random.randrange(4))]
        return request

    def compact(self):
        return {"revision": self.revision() if self.chance(0.9) else FUTURE} | self.flags(0.3, "physical")

    def watch(self):
        self.may_fail = False
        request = self.selection(0.7) | self.flags(0.5, "prev_kv")
        if self.chance(0.3):
            request["filters"] = [self.random.choice(["NOPUT", "NODELETE"])]
        if self.chance(0.6):
            request["start_revision"] = self.revision()
        return request

    def next(self):
        """Returns a method and its request."""
        self.may_fail, self.has_nested_put = True, False
        weights, methods, builders = zip(
            (25, "Range", self.range),
            (25, "Put", self.put),
            (6, "DeleteRange", self.delete_range),
            (30, "Txn", self.txn),
            (1, "Compact", self.compact),
            (4, "Watch", self.watch),
            (2, "LeaseGrant", lambda: {"TTL": self.random.choice([3600, 7200, 10**6, 10**10])}),
            (1, "LeaseRevoke", lambda: {"ID": self.lease()}),
            (1, "LeaseKeepAlive", lambda: {"ID": self.lease()}),
            (2, "LeaseTimeToLive", lambda: {"ID": self.lease()} | self.flags(0.8, "keys")),
            (1, "LeaseLeases", dict))
        chosen, = self.random.choices(range(len(weights)), weights)
        return methods[chosen], builders[chosen]()
