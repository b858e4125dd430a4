"""Converts between kombu's messages and the payloads of tasks and broadcasts."""

import base64
import json
from typing import Any

from kombu.utils import json as typed_json

from . import _large as large
from ._cluster import Cluster

Json = dict[str, Any]
MALFORMED = (AttributeError, LookupError, TypeError, ValueError)  # What decoding a foreign payload can raise.


def encode(message: Json) -> Json:
    body, encoding = message["body"], None
    if not (isinstance(body, str) and body.isascii() and body.isprintable()):
        body, encoding = base64.b64encode(body.encode() if isinstance(body, str) else body).decode(), "base64"
    envelope = message | {"body": None, "properties": message["properties"] | {"body_encoding": encoding}}
    return {"body": body, "envelope": typed_json.dumps(envelope)}  # Headers can have dates and UUIDs.


def decode(cluster: Cluster, payload: Json, tag: str, redelivered: bool = False) -> Json:
    """Returns the fields of a message. For a large one, this sends requests."""
    if "format" in payload:
        payload = json.loads(large.read(cluster, payload))
    fields: Json = typed_json.loads(payload["envelope"]) | {"body": payload["body"]}
    fields["properties"]["delivery_tag"] = tag
    fields["properties"]["delivery_info"]["redelivered"] = redelivered
    return fields


def celery_id(fields: Json) -> str | None:
    """Version 1 of Celery's protocol has no headers."""
    found = (fields.get("headers") or {}).get("id") or fields["properties"].get("correlation_id")
    return str(found) if found else None
