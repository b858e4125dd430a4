"""Turns the arguments of a small request into those of the largest request with the same meaning.

Names grow to their maximum length, and the same name always grows in the same way, so that later requests find the object.
Optional strings, lists and JSON values are added. Lists get as many items as the specification and the size of a body allow,
and the values share the rest of the body.
"""

import functools
import itertools
import json

from tests.cluster.largest.specification import BODY_MAX, json_max, limit

# A rule is `OPERATION FIELD`, `PRIMITIVE FIELD` or `FIELD`.
AS_GIVEN = frozenset({
    # These have a syntax, or they name something that the cluster has chosen.
    "cron", "time_zone", "cursor", "until", "types", "may", "queue id", "cluster id", "peer", "cluster node", "cluster to",
    "cluster.promote name", "group.discover groups",
    # These would exclude another parameter, or the objects that the scenario has created.
    "guard.put election", "kv from", "kv to", "kv.compare prefix", "kv.range key", "queue.purge group", "queue.redrive group",
    "group.broadcast zone", "group.broadcast tag", "schedule.patch queue", "queue.next queues",
    # These need other objects, which the cases with a large state create.
    "after", "queue.next failed", "on_expire",
})
ITEM_BYTES = 255  # the longest string in a list, which the specification does not state
# The rest of the scenario depends on the number of these items. The cases with a large state send the full lists.
SAME_COUNT = frozenset({"participants", "token policies", "issuer policies", "done"})
# Optional parameters that make the result larger. None stands for the maximum.
LARGER_RESULT = {"limit": None, "n": None, "max": None, "payload": True, "minutes": True, "prev": True}
OF_WRITES = frozenset({"queue max", "kv.put prev", "kv.delete prev"})

NAME_MAX = limit("HEAD_BYTES_MAX")  # A string that does not fit into a URL is a value, not a name.

serial = itertools.count()


@functools.cache
def applies(rules, operation, field):
    return bool(rules & {field, f"{operation} {field}", f"{operation.partition('.')[0]} {field}"})


def encode(value):
    return json.dumps(value, separators=(",", ":"), default=lambda filler: filler.value()).encode()


def text(size):
    """Returns a string that takes `size` bytes as JSON."""
    return "x" * (size - 2)


def key_set(size):
    keys = [{"kty": "OKP", "crv": "Ed25519", "x": "A" * 43, "kid": str(i), "note": ""} for i in range(limit("JWKS_KEYS_MAX"))]
    keys[0]["note"] = "x" * (size - len(encode(keys)))
    return keys


def claims(size):
    """The claims of each binding must differ."""
    return {"c": f"{next(serial):09}".ljust(size - len('{"c":""}'), "x")}


# The JSON values that must have a certain form: the size of the smallest one, and a function that creates one.
SHAPES = {"keys": (len(encode(key_set(0))), key_set), "claims": (len(encode(claims(0))), claims)}


class Filler:
    """A value whose size is chosen when the rest of the body is known."""

    def __init__(self, largest, smallest=3, create=text):
        self.largest, self.size, self.create = largest, smallest, create

    def value(self):
        return self.create(self.size)


def padded(name, size, copy="", variant=0):
    """A prefix such as `config/` stays a prefix of the longer names, because the mark follows the last slash."""
    head, slash, tail = name.removesuffix("*").rpartition("/")
    mark = f"{copy}-{variant}-"
    return (head + slash + mark + tail if slash else f"{name}-{mark}").ljust(size, "x")


class Enlarger:
    """Enlarges one request. Requests with a different `copy` refer to different objects."""

    def __init__(self, specification, copy):
        self.specification, self.copy, self.fillers, self.lists = specification, copy, [], []

    def record(self, operation, fields, given, variant):
        found = dict(given)
        is_read = self.specification.is_read(operation)
        for field, schema in fields.items():
            forms = self.specification.forms(schema)
            if applies(AS_GIVEN, operation, field):
                continue
            if field in given:
                found[field] = self.value(operation, field, forms, given[field], variant)
            elif field in LARGER_RESULT and (is_read or applies(OF_WRITES, operation, field)):
                found[field] = LARGER_RESULT[field] or forms[0]["maximum"]
            elif not is_read and (added := self.added(operation, field, forms, variant)) is not None:
                found[field] = added
        return found

    def added(self, operation, field, forms, variant):
        """Returns a value for an optional parameter, or None if its size cannot vary."""
        form = forms[0]
        if form.get("type") == "array":
            assert self.specification.forms(form["items"])[0].get("type") == "string" or operation == "txn", (
                f"give `{field}` of {operation} an item in example_scenarios.py, or list it in AS_GIVEN and add a case for it")
            return None if operation == "txn" else self.value(operation, field, forms, [field], variant)
        if "type" not in form or "maxLength" in form:
            return self.value(operation, field, forms, f"{field}{next(serial)}", variant)
        return None

    def value(self, operation, field, forms, given, variant):
        form = forms[0]
        if "type" not in form:
            return self.filler(json_max(operation, field), *SHAPES.get(field, ()))
        if form["type"] == "array":
            return self.list(operation, field, form, given, variant)
        if form["type"] == "object":
            return self.item(operation, field, forms, given, variant)
        if form["type"] != "string" or form.keys() & {"enum", "pattern", "format"}:
            return given
        if field == "prefix" and (self.specification.is_read(operation) or operation.startswith("kv.")) \
                and operation != "guard.get":
            return padded(given, 0, self.copy, variant) if given.endswith("/") else given
        size = form.get("maxLength") or ITEM_BYTES
        if (operation, field) == ("policy.put", "path"):
            size = limit("ACCESS_PATHS_MAX") // limit("ACCESS_RULES_MAX")
        return self.filler(size + 2) if size > NAME_MAX else padded(given, size, self.copy, variant)

    def filler(self, *bounds):
        self.fillers.append(Filler(*bounds))
        return self.fillers[-1]

    def item(self, operation, field, forms, given, variant):
        if not isinstance(given, dict):
            return self.value(operation, field, forms, given, variant)
        if "op" in given:
            return self.record(given["op"], self.specification.fields(given["op"]), given, variant)
        return self.record(operation, forms[0]["properties"], given, variant)

    def list(self, operation, field, form, given, variant):
        forms = self.specification.forms(form["items"])
        if applies(SAME_COUNT, operation, field):
            return [self.item(operation, field, forms, each, 0) for each in given]
        assert "maxItems" in form, f"`{field}` of {operation} has no maximum number of items"
        items = [self.item(operation, field, forms, each, variant) for each in given]
        self.lists.append((items, form["maxItems"], lambda number: self.item(operation, field, forms, given[0], number)))
        return items

    def fill(self, room):
        """Uses up to `room` more bytes, first for the items of lists and then for values."""
        for items, most, create in list(self.lists):
            while len(items) < most:
                known, item = len(self.fillers), create(len(items))
                size = len(encode(item)) + 1
                if size > room:
                    del self.fillers[known:]
                    break
                items.append(item)
                room -= size
        for done, filler in enumerate(sorted(self.fillers, key=lambda each: each.largest)):
            growth = min(filler.largest - filler.size, room // (len(self.fillers) - done))
            filler.size += growth
            room -= growth


def enlarge(specification, operation, arguments, copy="", room=BODY_MAX):
    """Returns the largest arguments whose body fits into `room`. The argument `body` is the array of `queue.enqueue_many`."""
    enlarger, arguments = Enlarger(specification, copy), dict(arguments)
    headers = {"headers": arguments.pop("headers")} if "headers" in arguments else {}
    if "body" in arguments:
        tasks = {"queue": arguments["queue"], "tasks": arguments["body"]}
        large = enlarger.record("queue.enqueue_many", specification.fields("queue.enqueue_many"), tasks, 0)
        body = large["body"] = large.pop("tasks")
    else:
        if "if" in arguments and "then" in arguments:
            arguments["else"] = arguments["then"]  # The conditions no longer hold when their values grow.
        large = enlarger.record(operation, specification.fields(operation), arguments, 0)
        path = specification.paths[operation][1]
        body = {field: value for field, value in large.items() if f"{{{field}}}" not in path}
    # The body of kv.put is its value, without the quotation marks.
    enlarger.fill(room - (1 if operation == "kv.put" else len(encode(body))))
    return json.loads(encode(large)) | headers
