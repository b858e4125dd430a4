"""kazoo clients that contend for a lock, and increment a counter while they hold it."""

import contextlib
import importlib
import time

from tests.soak.workloads import GRANT_TTL_S, Hold, check_holds

CLIENTS = 3
LOCK, COUNT = "/app/lock", "/app/count"
RETRY = {"max_tries": -1, "max_delay": 1}


class ZooKeeperClients(contextlib.ExitStack):
    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.clients, self.sessions, self.holds = cluster, [], [], []

    def start(self, load):
        token = self.cluster.new_token("kazoo", "/znodes/*")
        hosts = ",".join(node.zookeeper_address for node in self.cluster.nodes.values())
        for number in range(CLIENTS):
            client = importlib.import_module("kazoo.client").KazooClient(
                hosts, GRANT_TTL_S, use_ssl=True, ca=str(self.cluster.authority.ca), auth_data=[("digest", f"kazoo:{token}")],
                connection_retry=RETRY, command_retry=RETRY | {"deadline": 300})
            self.callback(client.stop)
            client.start(timeout=300)
            client.retry(client.ensure_path, COUNT)
            self.clients.append(client)
            load.add(f"zookeeper {number}", 0.5, self.contend(client, load, f"zookeeper {number}"))
        self.remember_sessions()

    def increment(self, client, path):
        """The transaction succeeds only if the client still has the lock, whose znode is `path`."""
        start, token = time.monotonic(), client.get(path)[1].czxid
        count = int(client.get(COUNT)[0] or 0) + 1
        time.sleep(0.3)  # This is the work, during which the other clients queue up.
        transaction, end = client.transaction(), time.monotonic()
        transaction.check(path, 0)
        transaction.set_data(COUNT, str(count).encode())
        for result in transaction.commit():
            if isinstance(result, Exception):
                raise result
        self.holds.append(Hold(token, start, end, count))

    def contend(self, client, load, name):
        errors, lock = importlib.import_module("kazoo.exceptions"), client.Lock(LOCK)
        while True:
            outcome = "ok"
            assert lock.acquire(timeout=300)
            acquired = time.monotonic()
            try:
                self.increment(client, f"{LOCK}/{lock.node}")
            except errors.ConnectionLoss:
                outcome = "unknown"
            except (errors.SessionExpiredError, errors.NoNodeError) as error:
                outcome = "lost"
                load.lost(f"the lock of {name} ({type(error).__name__})", acquired)
            finally:
                lock.release()
            yield outcome

    def current_sessions(self):
        def session_of(client):
            path = client.create("/app/session-", ephemeral=True, sequence=True)
            return client.get(path)[1].ephemeralOwner

        return [client.retry(session_of, client) for client in self.clients]

    def remember_sessions(self):
        self.sessions = self.current_sessions()

    def check(self):
        holds = list(self.holds)
        assert self.current_sessions() == self.sessions, "a session has expired"
        check_holds(holds)
        for client in self.clients:  # Each has just written, so its read is current.
            assert int(client.retry(client.get, COUNT)[0]) >= max(hold.count for hold in holds), "an increment was lost"
