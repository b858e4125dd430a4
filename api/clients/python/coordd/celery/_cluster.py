"""What the broker and the result backend share: the meaning of a URL, and the client."""

import functools
import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from celery.exceptions import ImproperlyConfigured

from coordd import Client, Refused, Term

from .. import _flows as flows
from .._sockets import Sockets
from .._wire import Request
from ._deadlines import WHOLE_OUTAGE, TimedNodes

Json = dict[str, Any]
SCHEMES = ("coordd", "coordds")
DEFAULT_PORT = 7400
DURATION_MAX = 366 * 86400
TXN_OPERATIONS = 1000
TLS_FILES = {"ca_certs": "ca", "certfile": "cert", "keyfile": "key"}


class Cluster(Client):
    """The client for the requests of one namespace, which follow Celery's deadlines. Grants and watches use `background`."""

    def __init__(self, endpoints: tuple[str, ...], namespace: str, timeout: float, ceiling: float, **credentials: Any) -> None:
        super().__init__(endpoints, timeout=timeout, **credentials)
        self.namespace, self.background = namespace, _shared_client(endpoints, **credentials)
        # The broker and the backend belong to the same cluster, and only one of them has to discover a silent node.
        self.router = self.background._nodes.router
        self._nodes = TimedNodes(self._nodes.config, self.router, ceiling)
        self._sockets = Sockets(self._nodes)

    def key(self, *path: str) -> str:
        return "/".join((self.namespace, *path))

    def queue(self, name: str) -> str:
        return f"{self.namespace}.{name}"

    def apply(self, operations: Sequence[Mapping[str, Any]]) -> list[Json]:
        """Runs a transaction that is harmless to repeat. With an idempotency key, a retry could get a truncated response."""
        reply = self._run(self._nodes.send(Request("txn", {"then": operations}, repeatable=True)))
        return list(reply.value["results"])

    def delete_all(self, keys: Sequence[Any]) -> None:
        for start in range(0, len(keys), TXN_OPERATIONS):
            self.apply([{"op": "kv.delete", "key": key} for key in keys[start:start + TXN_OPERATIONS]])

    def apply_fenced(self, operations: Sequence[Mapping[str, Any]], term: Term) -> None:
        for start in range(0, len(operations), TXN_OPERATIONS):
            arguments = {"then": operations[start:start + TXN_OPERATIONS]}
            self._run(flows.call(self._nodes, "txn", arguments, fence=term, discard=True))

    def reserve(self, key: str, ttl: float) -> int | None:
        """Creates the key and returns its revision, unless it exists. A lock would need a further permission."""
        try:
            return self.put(key, "", ttl=ttl, if_none_match=True)
        except Refused as error:
            if error.code != "precondition_failed":
                raise
            return None

    def find(self, operation: str, **arguments: Any) -> Json:
        """Returns an empty object if the queue or the task does not exist."""
        try:
            return dict(self._call(operation, arguments))
        except Refused as error:
            if error.code not in ("queue_not_found", "task_not_found"):
                raise
            return {}

    def pages(self, operation: str, field: str, **arguments: Any) -> Iterator[Json]:
        while page := self.find(operation, **arguments):
            yield from page[field]
            if not page["cursor"]:
                return
            arguments["cursor"] = page["cursor"]

    def task(self, queue: str, task_id: str) -> Json:
        return self.find("queue.get_task", queue=queue, id=task_id)

    def tasks(self, queue: str, **selection: Any) -> Iterator[Json]:
        return self.pages("queue.list_tasks", "tasks", queue=queue, **selection)


# Celery creates connections and backends for each thread. With one client, their calls share batches.
_shared_client, _shared_cluster = functools.cache(Client), functools.cache(Cluster)


def connect(urls: Sequence[Mapping[str, Any]], options: Mapping[str, Any], timeout: float, ceiling: float = WHOLE_OUTAGE,
            ssl: Any = None) -> Cluster:
    """Takes URLs that kombu has parsed. A setting in one URL applies to all nodes."""
    def setting(name: str) -> Any:
        values = [url[name] for url in urls if url.get(name) and url[name] != "/"]
        if any(value != values[0] for value in values):
            raise ImproperlyConfigured(f"the URLs of one coordd cluster must not differ in their {name}")
        return values[0] if values else None

    namespace, ssl = setting("virtual_host") or "celery", setting("ssl") or ssl
    if not re.fullmatch(r"[\w-]+", namespace):
        raise ImproperlyConfigured(f"the path of a coordd URL may have only letters, digits, - and _, but it is {namespace!r}")
    if setting("userid") and not setting("password"):
        raise ImproperlyConfigured("the access token is the password of the URL: coordds://:TOKEN@HOST:PORT")
    scheme = "https://" if setting("transport") == "coordds" or ssl else ""  # Otherwise, COORDD_CA or COORDD_CERT selects TLS.
    files = {name.removeprefix("ssl_"): path for name, path in ssl.items()} if isinstance(ssl, Mapping) else {}
    hosts = [(url["hostname"] or "127.0.0.1", url["port"] or DEFAULT_PORT) for url in urls]
    endpoints = tuple(f"{scheme}[{host}]:{port}" if ":" in host else f"{scheme}{host}:{port}" for host, port in hosts)
    credentials = {argument: files.get(name) for name, argument in TLS_FILES.items()}
    return _shared_cluster(endpoints, namespace, timeout, ceiling, token=setting("password"),
                           token_file=options.get("token_file"), **credentials)
