"""The records of ZooKeeper's client protocol. Each function that is named after an operation returns a Request."""

import base64
import enum
import hashlib
import struct
from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

Op = enum.IntEnum("Op", {
    "CREATE": 1, "DELETE": 2, "EXISTS": 3, "GET_DATA": 4, "SET_DATA": 5, "GET_ACL": 6, "SET_ACL": 7, "GET_CHILDREN": 8,
    "SYNC": 9, "PING": 11, "GET_CHILDREN2": 12, "CHECK": 13, "MULTI": 14, "CREATE2": 15, "RECONFIG": 16, "CHECK_WATCHES": 17,
    "REMOVE_WATCHES": 18, "CREATE_CONTAINER": 19, "CREATE_TTL": 21, "MULTI_READ": 22, "AUTH": 100, "SET_WATCHES": 101,
    "SASL": 102, "GET_EPHEMERALS": 103, "COUNT_DESCENDANTS": 104, "SET_WATCHES2": 105, "ADD_WATCH": 106, "WHO_AM_I": 107,
    "CLOSE": -11})
Error = enum.IntEnum("Error", {
    "OK": 0, "SYSTEM": -1, "RUNTIME_INCONSISTENCY": -2, "CONNECTION_LOSS": -4, "MARSHALLING": -5, "UNIMPLEMENTED": -6,
    "BAD_ARGUMENTS": -8, "NO_NODE": -101, "NO_AUTH": -102, "BAD_VERSION": -103, "NO_CHILDREN_FOR_EPHEMERALS": -108,
    "NODE_EXISTS": -110, "NOT_EMPTY": -111, "SESSION_EXPIRED": -112, "INVALID_ACL": -114, "AUTH_FAILED": -115,
    "SESSION_MOVED": -118, "NOT_READ_ONLY": -119, "NO_WATCHER": -121, "RECONFIG_DISABLED": -123, "AUTH_REQUIRED": -124,
    "QUOTA_EXCEEDED": -125, "THROTTLED": -127})
Mode = enum.IntEnum("Mode", "PERSISTENT EPHEMERAL SEQUENTIAL EPHEMERAL_SEQUENTIAL CONTAINER TTL SEQUENTIAL_TTL", start=0)
Change = enum.IntEnum("Change", "CREATED DELETED DATA CHILDREN")
Watches = enum.IntEnum("Watches", "CHILDREN DATA ANY PERSISTENT RECURSIVE")
READ, WRITE, CREATE, DELETE, ADMIN, ALL = 1, 2, 4, 8, 16, 31
Acl = Sequence[tuple[int, str, str]]
OPEN = [(ALL, "world", "anyone")]


class Stat(NamedTuple):
    czxid: int
    mzxid: int
    ctime: int
    mtime: int
    version: int
    cversion: int
    aversion: int
    owner: int
    length: int
    children: int
    pzxid: int


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def unpack(self, layout: str) -> tuple:
        values = struct.unpack_from(">" + layout, self.data, self.at)
        self.at += struct.calcsize(">" + layout)
        return values

    def number(self) -> int:
        return self.unpack("i")[0]

    def buffer(self) -> bytes | None:
        size = self.number()
        return None if size == -1 else self.unpack(f"{size}s")[0]

    def string(self) -> str | None:
        data = self.buffer()
        return None if data is None else data.decode()

    def names(self) -> list:
        """The protocol promises no order, so the names are sorted."""
        return sorted(self.string() for _ in range(self.number()))

    def stat(self) -> Stat:
        return Stat(*self.unpack("qqqqiiiqiiq"))

    def acl(self) -> list:
        return [(self.number(), self.string(), self.string()) for _ in range(self.number())]

    def identities(self) -> list:
        return sorted((self.string(), self.string()) for _ in range(self.number()))

    def parts(self) -> list:
        """Returns a result or an Error for each part of a multi."""
        results = []
        while not (header := self.unpack("i?i"))[1]:
            results.append(Error(self.number()) if header[0] == -1 else self.result(header[0]))
        return results

    def result(self, op: int) -> Any:
        """Returns None, a single field, or a tuple of the fields in RESULTS."""
        fields = tuple(read(self) for read in RESULTS.get(op, ()))
        return fields[0] if len(fields) == 1 else fields or None


RESULTS: dict[int, list[Callable]] = {
    **dict.fromkeys((Op.CREATE, Op.SYNC), [Reader.string]),
    **dict.fromkeys((Op.CREATE2, Op.CREATE_CONTAINER, Op.CREATE_TTL), [Reader.string, Reader.stat]),
    **dict.fromkeys((Op.EXISTS, Op.SET_DATA, Op.SET_ACL), [Reader.stat]),
    **dict.fromkeys((Op.GET_CHILDREN, Op.GET_EPHEMERALS), [Reader.names]),
    **dict.fromkeys((Op.MULTI, Op.MULTI_READ), [Reader.parts]),
    **dict.fromkeys((Op.COUNT_DESCENDANTS, Op.ADD_WATCH), [Reader.number]),
    Op.GET_DATA: [Reader.buffer, Reader.stat], Op.GET_ACL: [Reader.acl, Reader.stat],
    Op.GET_CHILDREN2: [Reader.names, Reader.stat], Op.SASL: [Reader.buffer], Op.WHO_AM_I: [Reader.identities]}


class Long(int):
    """A number that is encoded in 64 bits."""


def encode(value: Any) -> bytes:
    """Encodes a tuple as a record, a list as a vector, and None as null."""
    if value is None:
        return encode(-1)
    if isinstance(value, int):
        return struct.pack({bool: "?", Long: ">q"}.get(type(value), ">i"), value)
    if isinstance(value, str):
        return encode(value.encode())
    if isinstance(value, bytes):
        return encode(len(value)) + value
    return (encode(len(value)) if isinstance(value, list) else b"") + b"".join(map(encode, value))


class Request(NamedTuple):
    op: int
    fields: tuple = ()


def digest_id(credential: str) -> str:
    """Returns the ID that stands for USER:PASSWORD in an ACL."""
    return credential.split(":")[0] + ":" + base64.b64encode(hashlib.sha1(credential.encode()).digest()).decode()


def create(path: str, data: bytes | None = b"", mode: int = Mode.PERSISTENT, acl: Acl = OPEN, ttl_ms: int = 0,
           stat: bool = False) -> Request:
    fields = (path, data, list(acl), mode)
    if mode in (Mode.TTL, Mode.SEQUENTIAL_TTL):
        return Request(Op.CREATE_TTL, (*fields, Long(ttl_ms)))
    if mode == Mode.CONTAINER:
        return Request(Op.CREATE_CONTAINER, fields)
    return Request(Op.CREATE2 if stat else Op.CREATE, fields)


def delete(path: str, version: int = -1) -> Request:
    return Request(Op.DELETE, (path, version))


def check(path: str, version: int = -1) -> Request:
    return Request(Op.CHECK, (path, version))


def set_data(path: str, data: bytes | None, version: int = -1) -> Request:
    return Request(Op.SET_DATA, (path, data, version))


def set_acl(path: str, acl: Acl, version: int = -1) -> Request:
    return Request(Op.SET_ACL, (path, list(acl), version))


def exists(path: str, watch: bool = False) -> Request:
    return Request(Op.EXISTS, (path, watch))


def get_data(path: str, watch: bool = False) -> Request:
    return Request(Op.GET_DATA, (path, watch))


def get_children(path: str, watch: bool = False, stat: bool = False) -> Request:
    return Request(Op.GET_CHILDREN2 if stat else Op.GET_CHILDREN, (path, watch))


def get_acl(path: str) -> Request:
    return Request(Op.GET_ACL, (path,))


def get_ephemerals(prefix: str = "/") -> Request:
    return Request(Op.GET_EPHEMERALS, (prefix,))


def count_descendants(path: str) -> Request:
    return Request(Op.COUNT_DESCENDANTS, (path,))


def sync(path: str = "/") -> Request:
    return Request(Op.SYNC, (path,))


def multi(*parts: Request) -> Request:
    return Request(Op.MULTI, (*((part.op, False, -1, part.fields) for part in parts), (-1, True, -1)))


def multi_read(*parts: Request) -> Request:
    return Request(Op.MULTI_READ, multi(*parts).fields)


def add_watch(path: str, recursive: bool = False) -> Request:
    return Request(Op.ADD_WATCH, (path, int(recursive)))


def check_watches(path: str, kind: int = Watches.ANY) -> Request:
    return Request(Op.CHECK_WATCHES, (path, kind))


def remove_watches(path: str, kind: int = Watches.ANY) -> Request:
    return Request(Op.REMOVE_WATCHES, (path, kind))


def set_watches(zxid: int, data: Sequence[str] = (), exist: Sequence[str] = (), children: Sequence[str] = (),
                persistent: Sequence[str] = (), recursive: Sequence[str] = ()) -> Request:
    fields = (Long(zxid), list(data), list(exist), list(children))
    if persistent or recursive:
        return Request(Op.SET_WATCHES2, (*fields, list(persistent), list(recursive)))
    return Request(Op.SET_WATCHES, fields)


def auth(credential: str, scheme: str = "digest") -> Request:
    return Request(Op.AUTH, (0, scheme, credential))


def sasl(token: bytes | None) -> Request:
    return Request(Op.SASL, (token,))


PING, WHO_AM_I, CLOSE = Request(Op.PING), Request(Op.WHO_AM_I), Request(Op.CLOSE)
