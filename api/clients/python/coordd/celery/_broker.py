"""The kombu transport. A message is a task, whose claim is renewed until the message is acknowledged."""

from collections.abc import Callable
from functools import cached_property, partial
from typing import Any, Self

from kombu import Connection
from kombu.asynchronous import Hub
from kombu.transport import virtual
from kombu.utils.url import parse_url

import coordd
from coordd.types import QueuePurgeArgs

from . import _attachments as attachments
from ._cluster import DEFAULT_PORT, Cluster, connect
from ._deadlines import has_deadline, within
from ._deliveries import Deliveries, Delivery, Disconnected
from ._exchanges import Bindings, Exchange, Subscription
from ._inbox import Inbox
from ._main_loop import MainLoop
from ._messages import MALFORMED
from ._options import PRIORITY_MAX, BrokerOptions
from ._publication import Publication

Json = dict[str, Any]
UNFINISHED = "coordd_publication"  # kombu passes the same properties to each retry, so they carry the progress of the last one.


class Channel(virtual.Channel):
    max_priority = PRIORITY_MAX

    def __init__(self, connection: "Transport", **options: Any) -> None:
        super().__init__(connection, **options)
        self.cluster, self._options, self._inbox = connection.cluster, connection.options, connection.inbox
        self._temporary, self._subscriptions, self._bindings = connection.temporary, connection.subscriptions, connection.bindings
        self._receivers: dict[str, tuple[Callable[[Any], object], bool]] = {}  # The callback and no_ack of each queue.
        self._prefetch = 0
        self.deliveries = Deliveries(self.cluster, self._options, self._inbox, self._on_delivery)

    def _new_queue(self, queue: str, auto_delete: bool = False, durable: bool = True, **_: Any) -> None:
        if auto_delete and not durable:
            self._temporary.add(queue)

    def queue_bind(self, queue: str, exchange: str | None = None, routing_key: str = "", arguments: Any = None, **_: Any) -> None:
        exchange = exchange or ""
        declared = (self.state.exchanges or {}).get(exchange, {"type": "direct", "durable": True})
        kind = declared["type"]
        # Commands use a fanout exchange, events a topic exchange, and replies a transient one.
        if kind == "fanout" or queue in self._temporary and (kind == "topic" or not declared["durable"]):
            subscriptions = self._subscriptions.setdefault(queue, {})
            if (exchange, routing_key) not in subscriptions:
                subscriptions[exchange, routing_key] = Exchange(self.cluster, exchange).subscribe(kind, routing_key)
        else:
            self._bindings.add(exchange, queue, kind, routing_key)
        self.state.binding_declare(queue, exchange, routing_key, arguments)

    def queue_unbind(self, queue: str, exchange: str | None = None, routing_key: str = "", arguments: Any = None,
                     **_: Any) -> None:
        exchange = exchange or ""
        if subscription := self._subscriptions.get(queue, {}).pop((exchange, routing_key), None):
            subscription.stop.set()
        else:
            self._bindings.remove(exchange, queue, routing_key)
        self.state.binding_delete(queue, exchange, routing_key)

    def queue_delete(self, queue: str, if_unused: bool = False, if_empty: bool = False, **_: Any) -> None:
        if if_empty and self._length(queue):
            return
        for binding in list(self.state.queue_bindings(queue)):
            self.queue_unbind(queue, binding.exchange, binding.routing_key)
        self.state.queue_bindings_delete(queue)
        self._temporary.discard(queue)
        if self._subscriptions.pop(queue, None) is None:
            self._purge(queue)

    def _size(self, queue: str) -> int:
        """Autoscalers read this number, so it omits the tasks that are not due."""
        return int(self.cluster.find("queue.get", queue=self.cluster.queue(queue)).get("ready", 0))

    def _length(self, queue: str) -> int:
        return int(self.cluster.find("queue.get", queue=self.cluster.queue(queue)).get("length", 0))

    def _purge(self, queue: str) -> int:
        count, name = 0, self.cluster.queue(queue)
        requests: list[QueuePurgeArgs] = [{"queue": name, "state": "ready"}, {"queue": name, "state": "scheduled"}]
        while requests and self._length(queue):
            page = self.cluster.call("queue.purge", requests[-1])
            count += page["purged"]
            if page["more"] and page["cursor"]:
                requests[-1]["cursor"] = page["cursor"]
            else:
                requests.pop()
        if count:
            attachments.collect(self.cluster)
        return count

    def basic_publish(self, message: Json, exchange: str, routing_key: str, timeout: float | None = None, **_: Any) -> None:
        properties, routing_key = message["properties"], routing_key or ""
        properties["delivery_info"].update(exchange=exchange, routing_key=routing_key)
        priority = self._options.task_priority(self._get_message_priority(message))
        publication = properties.pop(UNFINISHED, None)
        if not isinstance(publication, Publication):
            publication = Publication(self.cluster, self._bindings, message, exchange or "", routing_key, priority)
        if (loop := MainLoop.current()) and exchange in loop.outboxes:
            loop.publish(exchange, routing_key, publication)
            return
        try:
            with within(timeout):
                publication.send()
        except coordd.Error:
            properties[UNFINISHED] = publication
            raise

    def basic_qos(self, prefetch_size: int = 0, prefetch_count: int = 0, apply_global: bool = False) -> None:
        self._prefetch = prefetch_count
        self._update_consumer()

    def basic_consume(self, queue: str, no_ack: bool, callback: Callable[[Any], object] | None, consumer_tag: str | None,
                      **_: Any) -> str:
        consumer_tag = consumer_tag or ""
        self.cluster.router.on_reset.add(self._on_reset)
        self._bindings.restore()
        self._tag_to_queue[consumer_tag], self._receivers[queue] = queue, (callback or (lambda _: None), no_ack)
        for subscription in self._subscriptions.get(queue, {}).values():
            subscription.start(self._posted(partial(self._on_broadcast, queue)), self.deliveries.post_error)
        self._update_consumer()
        return consumer_tag

    def basic_cancel(self, consumer_tag: str) -> None:
        queue = self._tag_to_queue.pop(consumer_tag, "")
        self._receivers.pop(queue, None)
        for subscription in self._subscriptions.get(queue, {}).values():
            subscription.stop.set()
        self._update_consumer()

    def _on_reset(self) -> None:
        """After a connection error, Celery declares its queues, subscriptions and bindings again."""
        if self._receivers:
            self.deliveries.post_error(coordd.Error("the cluster has been replaced"))

    def _posted(self, function: Callable[[Any], None]) -> Callable[[Any], None]:
        return lambda argument: self._inbox.post(lambda: None if self.closed else function(argument))

    def _update_consumer(self) -> None:
        queues = [self.cluster.queue(queue) for queue in self._receivers if queue not in self._subscriptions]
        self.deliveries.configure(queues, self._prefetch)

    def _on_broadcast(self, queue: str, fields: Json) -> None:
        if receiver := self._receivers.get(queue):
            receiver[0](self.Message(fields, channel=self))

    def _accept(self, delivery: Delivery, no_ack: bool) -> virtual.Message | None:
        try:
            if delivery.error:
                raise delivery.error
            message = self.Message(delivery.fields, channel=self)
        except (*MALFORMED, coordd.Error) as error:
            self.deliveries.fail_unreadable(delivery, error)
            return None
        self.deliveries.unacknowledged[delivery.tag] = delivery
        if no_ack:
            self.basic_ack(delivery.tag)
        return message

    def _on_delivery(self, delivery: Delivery) -> None:
        callback, no_ack = self._receivers[delivery.task.queue.partition(".")[2]]
        if message := self._accept(delivery, no_ack):
            callback(message)

    def basic_get(self, queue: str, no_ack: bool = False, **_: Any) -> virtual.Message | None:
        if queue in self._subscriptions:
            raise NotImplementedError(f"the queue {queue} receives broadcasts, so it needs a consumer")
        while delivery := self.deliveries.fetch(self.cluster.queue(queue)):
            if message := self._accept(delivery, no_ack):
                return message
        return None

    def basic_ack(self, delivery_tag: str, multiple: bool = False) -> None:
        self.deliveries.acknowledge(delivery_tag)

    def basic_reject(self, delivery_tag: str, requeue: bool = False) -> None:
        self.deliveries.reject(delivery_tag, requeue)

    def close(self) -> None:
        for consumer_tag in list(self._tag_to_queue):
            self.basic_cancel(consumer_tag)
        self.cluster.router.on_reset.discard(self._on_reset)
        self.deliveries.close()
        super().close()


class Transport(virtual.Transport):
    Channel = Channel
    driver_type = driver_name = "coordd"
    default_port = DEFAULT_PORT
    implements = virtual.Transport.implements.extend(asynchronous=True, exchange_type=frozenset(["direct", "topic", "fanout"]))
    connection_errors = (*virtual.Transport.connection_errors, coordd.Unavailable, coordd.Unknown, Disconnected)
    client: Connection
    inbox: Inbox
    bindings: Bindings
    temporary: set[str]
    subscriptions: dict[str, dict[tuple[str, str], Subscription]]  # By queue, and then by exchange and binding key.
    _hub: Hub | None = None

    def driver_version(self) -> str:
        return coordd.__version__

    @cached_property
    def options(self) -> BrokerOptions:
        return BrokerOptions(self.client.transport_options or {}, self.client.connect_timeout)

    @cached_property
    def cluster(self) -> Cluster:
        settings = self.client
        urls = [parse_url(url) for url in settings.alt] or [settings.info()]
        return connect(urls, settings.transport_options or {}, self.options.timeout, ssl=settings.ssl)

    def establish_connection(self) -> Self:
        with within(None if has_deadline() else self.options.connect_timeout):
            self.cluster.call("kv.list", {"prefix": self.cluster.key("bindings", ""), "limit": 1})
        self.inbox, self.temporary, self.subscriptions, self.bindings = Inbox(), set(), {}, Bindings(self.cluster)
        return super().establish_connection()

    def close_connection(self, connection: Any) -> None:
        if self._hub:
            self._hub.remove(self.inbox.reader)
            self._hub = None
        super().close_connection(connection)
        self.inbox.close()

    def register_with_event_loop(self, connection: Any, loop: Hub) -> None:
        self._hub, self.inbox.watched = loop, True
        self.inbox.post(self._demand)
        loop.add_reader(self.inbox.reader, self.inbox.run_one)

    def _demand(self) -> None:
        for channel in self.channels or ():
            if isinstance(channel, Channel):
                channel.deliveries.demand()

    def drain_events(self, connection: Any, timeout: float | None = None) -> None:  # type: ignore[override]
        self._demand()
        if not self.inbox.run_one(timeout):
            raise TimeoutError
