"""Compresses a value that exceeds the server's limits, and splits it over several keys if that is not enough.

Format 1 is the plain value, which all versions read. Format 2 is a JSON object with either `zlib`, or `parts` and `count`."""

import base64
import json
import uuid
import zlib
from contextlib import suppress
from typing import Any

from kombu.exceptions import EncodeError

import coordd

from ._cluster import DURATION_MAX, Cluster

Json = dict[str, Any]
FORMAT = 2
PLAIN_MAX, PART_BYTES, SIZE_MAX = 1 << 20, 1 << 19, 128 << 20
TTL_MARGIN = 300  # Parts are written before the key that names them, and must outlast it.
MARK = b"\0coordd"  # It precedes format 2 in a result. No serializer starts a dictionary like this.


class MissingParts(LookupError):
    """The value has been replaced or deleted, or has expired."""


def check_size(what: str, size: int) -> None:
    """A worker that gets an EncodeError for a result or a callback marks its task as failed."""
    if size > SIZE_MAX:
        raise EncodeError(f"the {what} is too large for coordd: it has {size:,} bytes, and the limit is {SIZE_MAX:,}; "
                          "store the data elsewhere and pass a reference")


def split(data: bytes, prefix: str) -> tuple[Json, list[bytes]]:
    """Returns the value in format 2, and the parts that `write` must store."""
    data = zlib.compress(data, 1)
    if len(data) <= PART_BYTES:
        return {"format": FORMAT, "zlib": base64.b64encode(data).decode()}, []
    parts = [data[start:start + PART_BYTES] for start in range(0, len(data), PART_BYTES)]
    return {"format": FORMAT, "parts": f"{prefix}large/{uuid.uuid4().hex}", "count": len(parts)}, parts


def part_keys(packed: Json) -> list[str]:
    return [f"{packed['parts']}/{number}" for number in range(min(packed.get("count", 0), 2 * SIZE_MAX // PART_BYTES))]


def write(cluster: Cluster, packed: Json, parts: list[bytes], ttl: float | None) -> None:
    try:
        for key, part in zip(part_keys(packed), parts):
            cluster.put(key, part, ttl=ttl and min(ttl + TTL_MARGIN, DURATION_MAX))
    except coordd.Refused:
        with suppress(coordd.Error):
            cluster.delete_all(part_keys(packed))
        raise


def read(cluster: Cluster, packed: Json) -> bytes:
    if packed["format"] != FORMAT:
        raise ValueError(f"the value has format {packed['format']!r}, which needs a newer coordd library")
    parts = [base64.b64decode(packed.get("zlib", ""))]
    for key in part_keys(packed):
        if not (entry := cluster.get(key)):
            raise MissingParts(f"the key {key}, which is part of a large value, no longer exists")
        parts.append(entry.value)
    stream = zlib.decompressobj()
    with suppress(zlib.error):
        data = stream.decompress(b"".join(parts), SIZE_MAX + 1)
        if stream.eof:
            return data
    raise ValueError("the compressed value is damaged or too large")


def pack_result(cluster: Cluster, data: bytes, prefix: str, ttl: float | None) -> bytes:
    """Stores the parts, if there are any, and returns the value for the result's key."""
    if len(data) <= PLAIN_MAX:
        return data
    packed, parts = split(data, prefix)
    write(cluster, packed, parts, ttl)
    return MARK + json.dumps(packed).encode()


def unpack_result(cluster: Cluster, value: bytes) -> bytes:
    return read(cluster, json.loads(value.removeprefix(MARK))) if value.startswith(MARK) else value


def discard_result(cluster: Cluster, value: bytes) -> None:
    """Deletes the parts of a value that no key has any longer."""
    if value.startswith(MARK):
        cluster.delete_all(part_keys(json.loads(value.removeprefix(MARK))))
