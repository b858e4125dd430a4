"""Sends requests to three nodes with little memory, and checks after each step that the bystanders have not suffered."""

import collections
import contextlib
import itertools
import json
import resource
import subprocess
import sys
import threading
import time
import uuid
from concurrent.futures import Future

from tests.cluster.largest.bystanders import cpu_s
from tests.cluster.largest.calls import finish, native
from tests.cluster.largest.enlarge import encode, enlarge
from tests.cluster.largest.specification import BODY_MAX, ITEMS, limit
from tests.etcd.servers import EtcdCluster, EtcdMember
from tests.support.node import TOP, readable, until

MEMORY = 384 << 20
BURST = 480  # the clients of a burst
CHANNELS = 8  # gRPC connections to each node
FILLING_CLIENTS = 4
PARKING_BATCH = 500
LIVING_TTL = "5s"
PATIENCE_S = 180
PREPARATION = "(preparation)"
LIMIT_ERRORS = (b"budget_exceeded", b"too_many_keys", b"results exceed", b"so large a response")

Step = collections.namedtuple("Step", "operation case manner sent received outcomes seconds heap growth stall cpu_stall")


class SmallMember(EtcdMember):
    launcher = ("prlimit", f"--data={MEMORY}", "--core=0")


class SmallCluster(EtcdCluster):
    """Apart from the memory limit, the nodes have the default settings."""

    kind_of_member = SmallMember


class Bystander:
    def __init__(self, kind, **arguments):
        self.process = subprocess.Popen([sys.executable, "-B", "-m", "tests.cluster.largest.bystanders", kind,
                                         json.dumps(arguments)], cwd=TOP, stdin=subprocess.PIPE, stdout=subprocess.PIPE)

    def report(self):
        self.process.stdin.write(b"\n")
        self.process.stdin.flush()
        return json.loads(self.process.stdout.readline())

    def close(self):
        self.process.communicate()


def in_thread(function, /, *arguments, **keywords):
    """Returns a Future. A thread pool would not do, because it does not promise that its tasks run concurrently."""
    def run():
        try:
            future.set_result(function(*arguments, **keywords))
        except BaseException as error:
            future.set_exception(error)

    future = Future()
    threading.Thread(target=run, daemon=True).start()
    return future


@contextlib.contextmanager
def rare_thread_switches():
    """By default, each thread that waits for the interpreter lock wakes up every 5 ms. A thousand of them then occupy all
    cores for seconds, and no node runs. The threads still switch whenever they use a socket."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(1)
    try:
        yield
    finally:
        sys.setswitchinterval(before)


def exceeds_a_limit(response):
    """True if a valid request was rejected because of the work or the result that it would have caused."""
    return not response.ok and any(words in response.body for words in LIMIT_ERRORS)


class Trial(contextlib.ExitStack):
    """One case on one cluster. `selected` are the operations that get bursts, and `steps` receives the measurements."""

    def __init__(self, cluster, specification, case, selected, steps):
        super().__init__()
        self.cluster, self.specification, self.case, self.selected, self.steps = cluster, specification, case, selected, steps
        self.faults, self.measured, self.exchanges, self.term, self.began = [], set(), [], None, time.monotonic()
        resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        self.nodes = list(cluster.nodes.values())
        for node in self.nodes:
            node.channels = [self.enter_context(node.grpc(timeout_s=PATIENCE_S)) for _ in range(CHANNELS)]
        addresses = [{"pid": node.pid, "port": node.port, "etcd_port": node.etcd_port} for node in self.nodes]
        lists = [path for name, (_, path, _) in specification.paths.items()
                 if "{" not in path and {"since", "wait", "prefix"} <= specification.fields(name).keys()]
        self.holders, self.watchers = Bystander("holders", nodes=addresses), Bystander("watchers", nodes=addresses, lists=lists)
        self.callback(self.holders.close)
        self.callback(self.watchers.close)
        self.find_leader()
        self.holders.report()

    def find_leader(self):
        self.leader, *self.followers = (self.cluster[name] for name in self.cluster.roles())
        self.term = self.cluster.standing(self.cluster.leader())[1]

    # Requests

    def bound(self, operation, field):
        return self.specification.bound(operation, field)

    def request(self, operation, /, as_operation=None, **arguments):
        """`as_operation` names an operation without a path, which this request reaches through `operation`."""
        return native(self.specification, operation, arguments, as_operation)

    def largest(self, operation, /, **arguments):
        """Returns the enlarged arguments."""
        return enlarge(self.specification, operation, arguments)

    def repeatable(self, operation, request):
        """Adds an idempotency key, so that the request can be repeated after a 504."""
        if self.specification.takes_idempotency_key(operation):
            request.headers["Idempotency-Key"] = uuid.uuid4().hex.ljust(limit("RETRY_KEY_MAX"), "x")
        return request

    def send(self, request, node, ready=lambda: None, keep=True):
        response = request.send(node, ready, keep)
        self.exchanges.append((len(request.body or b"") + len(request.path), response.size, response.status))
        return response

    def persist(self, request, node=None, ready=lambda: None, keep=True, final=lambda response: False):
        """Repeats a request while it fails temporarily and is not `final`, and returns the last response."""
        end, pause_s = time.monotonic() + PATIENCE_S, 0.02
        response = self.send(request, node or self.leader, ready, keep)
        while (response.temporary and not final(response) and time.monotonic() < end
               and len(self.cluster.running()) == len(self.nodes)):
            time.sleep(pause_s)
            response, pause_s = self.send(request, node or self.leader, keep=keep), min(2 * pause_s, 1)
        return response

    def succeed(self, request, node=None, ready=lambda: None, keep=True):
        response = self.persist(request, node, ready, keep)
        assert response.ok, f"{request.name} with a body of {len(request.body or b'')} bytes failed: {response}"
        return response

    # Unmeasured requests, which prepare the state

    def call(self, operation, /, **arguments):
        return self.succeed(self.repeatable(operation, self.request(operation, **arguments))).json()

    def until(self, operation, condition, /, **arguments):
        until(lambda: condition(self.call(operation, **arguments)), f"{operation} shows the expected state", PATIENCE_S, 0.1)

    def each(self, function, items, clients=FILLING_CLIENTS):
        """Like map(), with several concurrent clients."""
        items, results, lock = enumerate(items), {}, threading.Lock()

        def work():
            while True:
                with lock:
                    number, item = next(items, (None, None))
                if number is None:
                    return
                results[number] = function(item)

        for client in [in_thread(work) for _ in range(clients)]:
            client.result()
        return [results[number] for number in range(len(results))]

    def fill(self, operation, all_arguments):
        """Runs an operation many times, in as few transactions as possible, and returns the results."""
        def batches():
            batch, size = [], 0
            for arguments in all_arguments:
                item = {"op": operation} | arguments
                added = len(encode(item)) + 1
                if batch and (size + added > BODY_MAX - 16 or len(batch) == ITEMS):
                    yield batch
                    batch, size = [], 0
                batch.append(item)
                size += added
            yield batch

        def run(batch):
            if len(batch) == 1:
                return [self.call(operation, **{field: value for field, value in batch[0].items() if field != "op"})]
            response = self.persist(self.repeatable("txn", self.request("txn", then=batch)))
            if exceeds_a_limit(response):
                return run(batch[:len(batch) // 2]) + run(batch[len(batch) // 2:])
            assert response.ok, f"a transaction of {operation} failed: {response}"
            return [item["result"] for item in response.json()["results"]]

        return [result for results in self.each(run, batches()) for result in results]

    def park(self, requests):
        """Sends requests that wait, to all nodes, and returns their connections. They stay open until the case ends."""
        connections = [request.open(node) for request, node in zip(requests, itertools.cycle(self.nodes))]
        for connection in connections:
            self.callback(connection.close)
        return connections

    def park_in_batches(self, requests, count_waiting):
        """Like park(), but waits until the cluster counts all requests as waiting, and repeats those that it rejects.

        The memory of the nodes may limit the waiting requests before the object does. At least half of them must fit."""
        parked, remaining = [], list(requests)
        while remaining:
            batch, remaining = remaining[:PARKING_BATCH], remaining[PARKING_BATCH:]
            connections = self.park(batch)
            until(lambda: count_waiting() + sum(readable(each.sock) for each in connections) >= len(parked) + len(batch),
                  "the requests wait", PATIENCE_S, 0.02)
            before = len(parked)
            for request, connection in zip(batch, connections):
                if readable(connection.sock):
                    response = finish(connection)
                    assert response.temporary, f"{request.name} does not wait: {response}"
                    remaining.append(request)
                else:
                    parked.append(connection)
            if len(parked) == before:
                assert 2 * before >= len(requests), f"only {before} of {len(requests)} requests can wait: {response}"
                break
        return parked

    def collect(self, connections):
        """Reads the responses of parked requests, and returns the successful ones."""
        responses = self.each(finish, connections, clients=min(len(connections), BURST // 8 + 1))
        self.exchanges += [(0, response.size, response.status) for response in responses]
        wrong = [response for response in responses if not (response.ok or response.temporary)]
        assert not wrong, f"{len(wrong)} of {len(responses)} waiting requests failed, such as {wrong[0]}"
        assert any(response.ok for response in responses), f"no waiting request was served: {responses[0]}"
        return [response for response in responses if response.ok]

    @contextlib.contextmanager
    def living_leases(self, count, arguments=lambda number: {}):
        """Creates leases and renews them during the block. They expire at the same time, a few seconds after it."""
        leases, ended = [], threading.Event()

        def renew():
            last = False
            while not last:
                last = ended.wait(1)
                gone = leases and self.call("lease.renew_many", ids=list(leases))["gone"]
                assert not gone, f"{len(gone)} leases expired although they were renewed"

        renewing, batch = in_thread(renew), max(FILLING_CLIENTS, count // 40)
        try:
            for first in range(0, count, batch):
                created = ({"ttl": LIVING_TTL} | arguments(number) for number in range(first, min(count, first + batch)))
                leases += [result["lease"] for result in self.fill("lease.create", created)]
            yield leases
        finally:
            ended.set()
        renewing.result()

    # Measurements

    def settle(self):
        """Waits until the nodes are nearly idle, so that deferred work counts for the step that caused it."""
        def used():
            return sum(cpu_s(node.pid) for node in self.nodes)

        for _ in range(200):
            began, before = time.monotonic(), used()
            time.sleep(0.025)
            if used() - before < 0.25 * (time.monotonic() - began):
                return

    def close_step(self, operation, manner):
        self.settle()
        figures, where = self.holders.report(), f"{operation}, {manner}"
        exchanges, self.exchanges, began, self.began = self.exchanges, [], self.began, time.monotonic()
        sent, received, statuses = zip(*exchanges) if exchanges else ([0], [0], [])
        self.steps.append(Step(operation, self.case, manner, max(sent), max(received), dict(collections.Counter(statuses)),
                               self.began - began, figures["heap"], figures["heap"] - figures["heap_before"],
                               figures["stall"], figures["cpu_stall"]))
        for name, node in self.cluster.nodes.items():
            assert node.process.poll() is None, "\n".join(
                [*self.faults, f"{where}: {name} ended: {node.log_text().splitlines()[-1]}"])
        if figures["lost"]:
            self.faults.append(f"{where}: a lock was lost: {figures['lost']}")
        if figures["term"] > self.term:
            if operation != "cluster.transfer" or figures["term"] > self.term + 1:
                self.faults.append(f"{where}: the term changed from {self.term} to {figures['term']}")
            self.find_leader()

    @contextlib.contextmanager
    def step(self, operation, manner):
        """Attributes everything that the nodes do during the block to the operation."""
        if self.exchanges:
            self.close_step(PREPARATION, f"before {operation}")
        self.measured.add(operation)
        try:
            yield
        finally:
            self.close_step(operation, manner)

    def alone(self, request, manner="alone", keep=True):
        """The request goes through a follower, so that the request and the response also pass between nodes."""
        with self.step(request.name, manner):
            return self.succeed(request, self.followers[0], keep=keep)

    def together(self, send, requests):
        """Each request has its own client, and all clients start at the same time. Most of them call the leader."""
        start = threading.Barrier(len(requests))
        nodes = itertools.cycle([self.leader] * 4 + self.followers)
        with rare_thread_switches():
            clients = [in_thread(send, request, node, start.wait) for request, node in zip(requests, nodes)]
            return [client.result() for client in clients]

    def burst(self, requests, manner="burst", also=lambda response: False):
        """The nodes may reject requests because of overload, but they must respond, and serve some."""
        name = requests[0].name
        if name not in self.selected:
            return
        with self.step(name, f"{manner} of {len(requests)}"):
            responses = self.together(lambda *arguments: self.send(*arguments, keep=False), requests)
        wrong = [response for response in responses if not (response.ok or response.temporary or also(response))]
        if wrong:
            self.faults.append(f"{name}, {manner}: {len(wrong)} of {len(requests)} requests failed, such as {wrong[0]}")
        elif all(response.temporary for response in responses):
            self.faults.append(f"{name}, {manner}: no request was served: {responses[0]}")

    def repeated(self, request, manner=""):
        """Measures a request that can be repeated, alone and as a burst. Returns the first response."""
        response = self.alone(request, f"{manner}, alone".lstrip(", "))
        self.burst([request] * BURST, f"{manner}, burst".lstrip(", "))
        return response

    def at_the_limit(self, create, count, manner, may_exceed=False):
        """Halves `count` until `create(count)` is not rejected as too much work. Returns that request and its response.

        With `may_exceed`, even the smallest request may be too much work."""
        with self.step(create(1).name, manner):
            while True:
                response = self.persist(request := create(count), self.followers[0], final=exceeds_a_limit)
                if count == 1 or not exceeds_a_limit(response):
                    break
                count //= 2
            assert response.ok or may_exceed and exceeds_a_limit(response), f"{request.name}, {manner}: {response}"
        return request, response

    def in_transaction(self, operation, items, manner="in a transaction"):
        """Measures the longest transaction of the first items that the cluster accepts."""
        def create(count):
            return self.request("txn", operation, then=[{"op": operation} | item for item in items[:count]])

        count = min(len(items), limit("TXN_LIST_MAX"))
        while count > 1 and len(create(count).body) > BODY_MAX:
            count = count * 9 // 10
        return self.at_the_limit(create, count, manner, may_exceed=True)

    def read(self, operation, /, manner="", **arguments):
        """Measures a read alone, as a burst, and many times in one transaction. Returns its result."""
        has_path = operation in self.specification.paths
        result = self.repeated(self.request(operation, **arguments), manner).json() if has_path else None
        if operation in self.specification.nested and operation in self.selected:
            items = [arguments] * limit("TXN_LIST_MAX")
            request, _ = self.in_transaction(operation, items, f"{manner}, in a transaction".lstrip(", "))
            self.burst([request] * (BURST // 4), f"{manner}, in transactions, burst".lstrip(", "), exceeds_a_limit)
        return result

    def write(self, operation, /, manner="alone", **arguments):
        """Measures a write that uses up the state. Returns its result."""
        return self.alone(self.repeatable(operation, self.request(operation, **arguments)), manner).json()

    def finish(self):
        self.close_step(PREPARATION, "at the end")
        self.faults += [f"the bystanders received nothing through a {kind}"
                        for kind, size in self.watchers.report().items() if not size]
        assert not self.faults, "\n".join(self.faults)
