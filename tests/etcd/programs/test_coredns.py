"""CoreDNS answers DNS queries from the keys of the store."""

import json

import pytest

from tests.etcd.programs.program import Program, from_conda
from tests.support.cluster import free_ports

dns = pytest.importorskip("dns", reason="python3-dnspython is not installed")
pytest.importorskip("dns.query")

COREFILE = """example.test:{port} {{
    bind 127.0.0.1
    errors
    etcd {{
        path /skydns
        endpoint {endpoints}
        {credentials}
    }}
}}
"""


@pytest.mark.parametrize("kind", ["store", "guarded_store"])
def test_names_follow_the_keys_through_failovers(request, kind, tmp_path):
    coredns = from_conda("coredns=1.8.4") / "coredns"
    store, (port,) = request.getfixturevalue(kind), free_ports(1)
    credentials = f"credentials dns {store.add_user('dns', '/skydns/', may=['read'])}" if kind == "guarded_store" else ""
    (tmp_path / "Corefile").write_text(COREFILE.format(port=port, endpoints=" ".join(store.urls), credentials=credentials))

    def resolve(name):
        """Returns the addresses, or the name of the error."""
        response = dns.query.tcp(dns.message.make_query(f"{name}.example.test", "A"), "127.0.0.1", port=port)
        return {item.address for records in response.answer for item in records} or dns.rcode.to_text(response.rcode())

    addresses = {"127.0.1.1"}
    store.put("/skydns/test/example/web/first", json.dumps({"host": "127.0.1.1"}))
    with Program(tmp_path / "coredns.log", coredns, "-conf", "Corefile") as program:
        program.until(lambda: resolve("web") == addresses, "CoreDNS resolves the name")
        assert resolve("none") == "NXDOMAIN"
        for name in store.failovers():
            addresses.add(address := f"127.0.1.{len(addresses) + 1}")
            store.put(f"/skydns/test/example/web/{name}", json.dumps({"host": address}))
            program.until(lambda: resolve("web") == addresses, f"CoreDNS sees a new address while {name} is down")
        lease = store.call("LeaseGrant", TTL=5).ID
        store.call("Put", key=b"/skydns/test/example/brief", value=b'{"host": "127.0.2.1"}', lease=lease)
        program.until(lambda: resolve("brief") == {"127.0.2.1"}, "CoreDNS resolves a name with a lease")
        program.until(lambda: resolve("brief") == "NXDOMAIN", "the name ends with its lease")
