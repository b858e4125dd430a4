"""Three coordd nodes and three etcd members behind one interface. Both use their default timeouts and flush every write."""

import shutil

from tests.etcd.client import EtcdError
from tests.etcd.programs.program import Program, run
from tests.etcd.servers import EtcdCluster, EtcdMember, Endpoint
from tests.etcd.snapshots import convert, restore, restore_for_etcd, save
from tests.support.cluster import free_ports
from tests.support.node import until

ADMIN = "an-admin-token-for-tests"


def contents(server):
    """Returns all keys and values of a store, or of a client's server."""
    return {kv.key: kv.value for kv in server.call("Range", key=b"\0", range_end=b"\0").kvs}


class Store:
    """`members` maps names to endpoints, and `down` is the name of the member that is not running, or None."""

    scheme, down = "http", None

    @property
    def hosts(self):
        return [f"127.0.0.1:{member.etcd_port}" for member in self.members.values()]

    @property
    def urls(self):
        return [f"{self.scheme}://{host}" for host in self.hosts]

    def call(self, method, /, **fields):
        """Calls a running member as the administrator."""
        with self.connect(next(name for name in self.members if name != self.down)) as client:
            return client.call(method, **fields)

    def put(self, key, value):
        self.call("Put", key=key.encode(), value=value.encode())

    def kill_leader(self, name):
        """Makes a member the leader, kills it with SIGKILL, and waits until the other members have a new leader."""
        self.make_leader(name)
        self.kill(name)
        self.down = name
        until(lambda: all(self.serves(other) for other in self.members if other != name), "a new leader", pause_s=0.1)

    def recover(self):
        self.launch(self.down)
        until(lambda: self.serves(self.down), f"{self.down} serves requests again", pause_s=0.1)
        self.down = None

    def failovers(self):
        """Kills each member in turn while it leads, so that every client loses its connection. Yields while it is down."""
        for name in self.members:
            self.kill_leader(name)
            yield name
            self.recover()

    def serves(self, name):
        try:
            with self.connect(name, timeout_s=2) as client:
                return client.call("Range", key=b"a").header.revision > 0
        except EtcdError:
            return False


class PlainNativePort(EtcdMember):
    """With a certificate, only the etcd port uses TLS. The Unix socket stays open while etcd's users protect the keys."""

    def launch(self):
        socket = "/proc/self/cwd/coordd.sock"  # The full path can be too long for a socket.
        self.flags[self.flags.index("--listen") + 1] = f"http://127.0.0.1:{self.port},unix:{socket}"
        return super().launch()


class CoorddCluster(EtcdCluster):
    kind_of_member = PlainNativePort


class Coordd(Store):
    """`authority` turns on TLS and client certificates."""

    def __init__(self, directory, access_control=False, authority=None):
        flags, self.options = [], {}
        if access_control:
            (directory / "admin").write_text(ADMIN)
            (directory / "admin").chmod(0o600)
            flags += ["--admin-token-file", directory / "admin"]
            self.options["token"] = ADMIN
        if authority:
            certificate, key = authority.certificate("node", names="IP:127.0.0.1")
            flags += ["--tls-cert", certificate, "--tls-key", key, "--tls-client-ca", authority.ca]
            flags += [] if access_control else ["--accept-access-gap", "http,etcd"]
            self.scheme, self.options["ca"] = "https", authority.ca
        self.cluster = CoorddCluster(directory, 3, *map(str, flags))
        self.members, self.kill, self.launch = self.cluster.nodes, self.cluster.kill9, self.cluster.launch

    def __enter__(self):
        self.cluster.__enter__()
        return self

    def __exit__(self, *error):
        self.cluster.__exit__(*error)

    def connect(self, name, **options):
        return self.members[name].grpc(**self.options, **options)

    def native(self, method, path, body=None):
        leader = self.members[self.cluster.wait_leader()]
        return leader.request(method, path, body, {"Authorization": f"Bearer {ADMIN}"})[::2]

    def make_leader(self, name):
        def leads():
            return self.cluster.wait_leader() == name or not self.native("POST", f"/v1/cluster/transfer?to={name}")

        until(leads, f"{name} leads", pause_s=0.1)

    def set_policy(self, name, rules):
        """`rules` maps paths to rights."""
        body = {"rules": [{"path": path, "may": may} for path, may in rules.items()]}
        status, response = self.native("PUT", f"/v1/auth/policies/{name}", body)
        assert status == 200, response

    def add_user(self, name, prefix, may=("read", "use"), other_rules=None):
        """Returns the password of a user who may read and write the keys with a prefix."""
        self.set_policy(name, {f"/kv/{prefix}*": may, **(other_rules or {})})
        return self.native("POST", "/v1/auth/tokens", {"name": name, "policies": [name]})[1]["token"]


class EtcdMemberProcess(Endpoint):
    def __init__(self):
        self.etcd_port, peer_port = free_ports(2)
        self.peer_url, self.program = f"http://127.0.0.1:{peer_port}", None


class Etcd(Store):
    def __init__(self, directory, access_control=False):
        self.directory, self.access_control, self.login = directory, access_control, []
        self.members = {name: EtcdMemberProcess() for name in ("n1", "n2", "n3")}

    def __enter__(self):
        try:
            for name in self.members:
                self.launch(name)
            until(lambda: all(map(self.serves, self.members)), "etcd serves requests", pause_s=0.1)
            if self.access_control:
                self.etcdctl("user", "add", f"root:{ADMIN}")
                self.etcdctl("auth", "enable")
                self.login = ["--user", f"root:{ADMIN}"]
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        for name in self.members:
            self.kill(name)

    def launch(self, name):
        member = self.members[name]
        member.program = Program(
            self.directory / f"etcd-{name}.log", "etcd", "--name", name, "--data-dir", name, "--listen-client-urls",
            member.etcd_url, "--advertise-client-urls", member.etcd_url, "--listen-peer-urls", member.peer_url,
            "--initial-advertise-peer-urls", member.peer_url, "--bcrypt-cost", "4", "--initial-cluster", self.peers)

    @property
    def peers(self):
        return ",".join(f"{name}={member.peer_url}" for name, member in self.members.items())

    def kill(self, name):
        if self.members[name].program:
            self.members[name].program.close()

    def connect(self, name, **options):
        if self.login:
            with self.members[name].grpc(**options) as client:
                options["token"] = client.call("Authenticate", name="root", password=ADMIN).token
        return self.members[name].grpc(**options)

    def etcdctl(self, *arguments):
        return run("etcdctl", "--endpoints", ",".join(self.urls), "--command-timeout", "60s", *self.login, *arguments)

    def make_leader(self, name):
        with self.connect(name) as client:
            status = client.call("Status")
        if status.leader != status.header.member_id:
            self.etcdctl("move-leader", f"{status.header.member_id:x}")

    def add_user(self, name, prefix, **_):
        self.etcdctl("role", "add", name)
        self.etcdctl("role", "grant-permission", "--prefix", name, "readwrite", prefix)
        self.etcdctl("user", "add", f"{name}:password")
        self.etcdctl("user", "grant-role", name, name)
        return "password"


def move(etcd):
    """Follows the manual's steps. Returns coordd nodes with the data and the addresses of etcd, which have yet to start."""
    etcd.make_leader("n1")
    snapshot = etcd.directory / "snapshot.db"
    with etcd.connect("n1") as client:  # A login needs the quorum.
        etcd.kill("n2")
        etcd.kill("n3")
        until(lambda: not client.call("Status").leader, "etcd has lost its quorum", pause_s=0.1)
        if etcd.login:
            with client.stream("Snapshot", {}) as stream:
                stream.finish()
                snapshot.write_bytes(b"".join(part.blob for part in iter(stream.receive, None)))
        else:
            save(etcd.members["n1"], snapshot)
    etcd.kill("n1")
    (etcd.directory / "coordd").mkdir()
    store = Coordd(etcd.directory / "coordd")
    for name, member in store.members.items():
        member.etcd_port = etcd.members[name].etcd_port
        member.flags[member.flags.index("--etcd-listen") + 1] = f"127.0.0.1:{member.etcd_port}"
    restore(snapshot, store.members["n1"].data)
    return store


def move_back(store, etcd):
    """Follows the manual's steps, and starts the members of etcd again with the data of the coordd nodes."""
    backup, snapshot = etcd.directory / "last.backup", etcd.directory / "converted.db"
    store.make_leader("n1")
    store.kill("n2")
    store.kill("n3")
    until(lambda: store.members["n1"].gateway().request("GET", "/health")[0] != 200, "the quorum is lost", pause_s=0.1)
    run("env", "-C", store.members["n1"].directory, "curl", "-fsS", "-o", backup, "--unix-socket", "coordd.sock",
        "localhost/v1/snapshot?consistency=stale")
    store.kill("n1")
    convert(backup, snapshot)
    for name, member in etcd.members.items():
        shutil.rmtree(etcd.directory / name)
        restore_for_etcd(snapshot, etcd.directory / name, "--name", name, "--initial-cluster", etcd.peers,
                         "--initial-advertise-peer-urls", member.peer_url)
    for name in etcd.members:
        etcd.launch(name)
    until(lambda: all(map(etcd.serves, etcd.members)), "etcd serves requests", pause_s=0.1)
