"""Certificate files as people get them from their CAs. Each works, or the node names the file and the cause when it starts."""

import http.client
import re
import shutil
import signal
import subprocess
import types

import pytest

from tests.support.authority import Authority, client_context
from tests.support.cluster import free_ports
from tests.support.node import Node, read_answer, until

pytestmark = pytest.mark.skipif(not shutil.which("openssl"), reason="no openssl to make certificates")
SHARED_CA = "a client's certificate could join the cluster"


@pytest.fixture(scope="module", name="pki")
def make_pki(tmp_path_factory):
    """A root, two intermediate CAs below each other, and a sibling. The files of the node n1 are in `issuing.directory`."""
    directory = tmp_path_factory.mktemp("pki")
    root = Authority(directory, "root")
    middle = Authority(directory, "middle", root)
    issuing, sibling = Authority(directory, "issuing", middle), Authority(directory, "sibling", root)
    cert, key = issuing.certificate("n1", names="DNS:n1,DNS:localhost")
    issuing.certificate("other")
    issuing.certificate("n1", usage="serverAuth", file="server-only")
    issuing.certificate("n1", usage="clientAuth", file="client-only")
    for command in ("x509 -in n1.pem -outform der -out n1.der",
                    "x509 -in ca.pem -outform der -out ca.der",
                    "pkey -in n1.key -outform der -out key.der",
                    "pkey -in n1.key -aes256 -passout pass:word -out pkcs8.key",
                    "ec -in n1.key -aes256 -passout pass:word -out traditional.key",
                    "pkcs8 -topk8 -in n1.key -outform der -passout pass:word -out pkcs8.der",
                    "pkcs12 -export -in n1.pem -inkey n1.key -passout pass:word -out n1.p12",
                    "crl2pkcs7 -nocrl -certfile n1.pem -out n1.p7b",
                    "genpkey -algorithm ed25519 -out ed25519.key"):
        issuing.run(*command.split())
    (issuing.directory / "empty").write_text("")
    (issuing.directory / "truncated.pem").write_text(cert.read_text() + issuing.ca.read_text()[:200])
    for name, encodings in (("unmarked", ["utf-16-le"]), ("appended", ["utf-8", "utf-16"]), ("mixed", ["utf-16", "utf-8"])):
        (issuing.directory / f"{name}.pem").write_bytes(b"".join(map(issuing.ca.read_text().encode, encodings)))
    return types.SimpleNamespace(root=root, middle=middle, issuing=issuing, sibling=sibling, cert=cert, key=key,
                                 alice=issuing.certificate("alice"), expired=issuing.reissue("n1", "expired", 2020))


def serve(directory, cert, key, ca, *flags):
    port = free_ports(1)[0]
    return Node(directory, "--listen", f"127.0.0.1:{port}", "--tls-cert", str(cert), "--tls-key", str(key),
                "--tls-client-ca", str(ca), "--accept-access-gap", "http", *flags)


def identity(node, context):
    connection = http.client.HTTPSConnection("localhost", node.port, timeout=60, context=context)
    connection.request("GET", "/v1/auth/me")
    return read_answer(connection)[2]["identity"]


def trusting(pki, directory, client):
    """A client that knows the whole hierarchy, for tests in which the node sends no chain."""
    bundle = directory / "bundle.pem"
    bundle.write_text("".join(each.ca.read_text() for each in (pki.root, pki.middle, pki.issuing, pki.sibling)))
    return client_context(bundle, client)


def test_an_intermediate_ca_is_a_trust_anchor(tmp_path, pki):
    with serve(tmp_path, pki.cert, pki.key, pki.issuing.ca) as node:
        assert identity(node, trusting(pki, tmp_path, pki.alice)) == "cert:alice"
        with pytest.raises(OSError, match="unknown ca"):
            identity(node, trusting(pki, tmp_path, pki.sibling.certificate("bob")))


def test_a_chain_in_the_wrong_order_is_sorted(tmp_path, pki):
    both = tmp_path / "chain-and-key.pem"
    both.write_text("".join(file.read_text() for file in (pki.middle.ca, pki.key, pki.cert, pki.issuing.ca)))
    with serve(tmp_path, both, both, pki.issuing.ca) as node:
        assert identity(node, client_context(pki.root.ca)) == "anonymous"
        sent = subprocess.run(["openssl", "s_client", "-connect", f"127.0.0.1:{node.port}"], stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, timeout=60, check=False).stdout
        assert re.findall(r"\d s:CN ?= ?(\w+)", sent) == ["n1", "issuing", "middle"]


def test_der(tmp_path, pki):
    with serve(tmp_path, *(pki.issuing.directory / name for name in ("n1.der", "key.der", "ca.der"))) as node:
        assert identity(node, trusting(pki, tmp_path, pki.alice)) == "cert:alice"


def test_files_from_windows_and_yaml(tmp_path, pki):
    cert, key, ca = (tmp_path / name for name in ("cert", "key", "ca"))
    cert.write_bytes(pki.cert.read_text().replace("\n", "\r\n").encode("utf-16"))
    key.write_text("".join(f"    {line}  \n" for line in pki.key.read_text().splitlines()))
    ca.write_bytes(b"".join(each.ca.read_text().encode("utf-8-sig") for each in (pki.sibling, pki.issuing)))
    with serve(tmp_path, cert, key, ca) as node:
        assert identity(node, trusting(pki, tmp_path, pki.alice)) == "cert:alice"


def test_concatenated_files_that_lack_a_final_newline(tmp_path, pki):
    both, ca = tmp_path / "both", tmp_path / "ca"
    both.write_text("".join(file.read_text().strip() for file in (pki.cert, pki.issuing.ca, pki.key)))
    ca.write_text("".join(each.ca.read_text().strip() for each in (pki.sibling, pki.issuing)))
    with serve(tmp_path, both, both, ca) as node:
        assert identity(node, trusting(pki, tmp_path, pki.alice)) == "cert:alice"


def test_a_renewed_certificate_is_preferred_to_an_expired_one_with_the_same_key(tmp_path, pki):
    (tmp_path / "cert").write_text(pki.expired.read_text() + pki.cert.read_text())
    with serve(tmp_path, tmp_path / "cert", pki.key, pki.issuing.ca) as node:
        assert identity(node, trusting(pki, tmp_path, pki.alice)) == "cert:alice"


UNUSABLE = [("key", "pkcs8.key", "is encrypted with a passphrase"),
            ("key", "traditional.key", "is encrypted with a passphrase"),
            ("key", "pkcs8.der", "is encrypted with a passphrase"),
            ("key", "other.key", "does not match any certificate in"),
            ("key", "ed25519.key", "does not match any certificate in"),
            ("key", "n1.der", "contains no private key"),
            ("cert", "key.der", "contains no certificate"),
            ("cert", "n1.csr", "is a certificate signing request"),
            ("cert", "n1.p12", "is a PKCS #12 archive"),
            ("cert", "n1.p7b", "is a PKCS #7 bundle"),
            ("cert", "truncated.pem", "is damaged: certificate 2"),
            ("ca", "ca.key", "contains no certificate"),
            ("ca", "unmarked.pem", "mixes encodings, or is UTF-32, or UTF-16 without a byte order mark"),
            ("ca", "appended.pem", "mixes encodings"),
            ("ca", "mixed.pem", "mixes encodings"),
            ("ca", "empty", "is empty")]
OPTIONS = {"client port": {"cert": "--tls-cert", "key": "--tls-key", "ca": "--tls-client-ca"},
           "peer port": {"cert": "--peer-cert", "key": "--peer-key", "ca": "--peer-ca"}}


def flags_of(port, pki, **files):
    files = {"cert": "n1.pem", "key": "n1.key", "ca": "ca.pem"} | files
    flags = [f"{option}={pki.issuing.directory / files[role]}" for role, option in OPTIONS[port].items()]
    return flags + ["--accept-access-gap=http"] * (port == "client port")


@pytest.mark.parametrize("port", OPTIONS)
@pytest.mark.parametrize("role, file, cause", UNUSABLE)
def test_an_unusable_file_is_named_with_the_cause(run, pki, port, role, file, cause):
    code, said = run("serve", "--data-dir", "data", "--listen", "127.0.0.1:0", *flags_of(port, pki, **{role: file}))
    assert code == 1 and f"{OPTIONS[port][role]} {pki.issuing.directory / file} {cause}" in said


@pytest.mark.parametrize("file, missing", [("server-only", "clientAuth"), ("client-only", "serverAuth")])
def test_a_peer_certificate_needs_both_usages(run, tmp_path, pki, file, missing):
    """A new node does not start. A member that has data may have run like this before, so it only warns."""
    address = f"127.0.0.1:{free_ports(1)[0]}"
    flags = ["--peer-listen", address, *flags_of("peer port", pki, cert=f"{file}.pem", key=f"{file}.key")]
    complaint = f"{file}.pem does not allow {missing}"
    code, said = run("serve", "--data-dir", "new", "--listen", "127.0.0.1:0", "--initial-cluster", f"n1={address}", *flags)
    assert code == 1 and complaint in said
    with Node(tmp_path):
        pass
    with Node(tmp_path, *flags) as node:
        assert complaint in node.log_text()


def test_a_reload_does_not_replace_a_usable_peer_certificate(tmp_path, pki):
    cert, key = shutil.copy(pki.cert, tmp_path), shutil.copy(pki.key, tmp_path)
    with Node(tmp_path, "--peer-cert", cert, "--peer-key", key, "--peer-ca", str(pki.issuing.ca)) as node:
        assert "level=warn" not in node.log_text()
        shutil.copy(pki.issuing.directory / "server-only.pem", cert)
        shutil.copy(pki.issuing.directory / "server-only.key", key)
        until(lambda: re.search("keeping the previous ones.*does not allow clientAuth", node.log_text()), "it is rejected")


@pytest.mark.parametrize("port", OPTIONS)
def test_a_reload_does_not_replace_a_valid_certificate_with_an_expired_one(tmp_path, pki, port):
    """A certificate that had already expired must not prevent a reload of the other files."""
    def reload(source):
        before = len(node.log_text())
        shutil.copy(source, cert)
        node.signal(signal.SIGHUP)
        until(lambda: "SIGHUP: reloaded" in node.log_text()[before:], "the node has reloaded")
        return node.log_text()[before:]

    cert = shutil.copy(pki.expired, tmp_path / "cert")
    complaint = f"{OPTIONS[port]['cert']} {cert} has expired"
    with Node(tmp_path, *flags_of(port, pki, cert=cert)) as node:
        assert complaint not in reload(pki.expired)
        assert complaint not in reload(pki.cert)
        assert complaint in reload(pki.expired)
        assert complaint in reload(pki.expired)


@pytest.mark.parametrize("port", OPTIONS)
def test_a_certificate_that_is_not_valid_yet_causes_a_warning(tmp_path, pki, port):
    with Node(tmp_path, *flags_of(port, pki, cert=pki.issuing.reissue("n1", "future", 2200))) as node:
        assert re.search("the certificate is not valid yet.*future.pem", node.log_text())


def test_a_peer_certificate_of_another_name_or_ca_causes_warnings(tmp_path, pki):
    with Node(tmp_path, *flags_of("peer port", pki, cert="other.pem", key="other.key", ca=pki.sibling.ca)) as node:
        assert "do not include the node's name" in node.log_text()
        assert "--peer-ca does not trust this node's own certificate" in node.log_text()


@pytest.mark.parametrize("peer_ca, client_ca, secret, refuses", [
    ("issuing", "issuing", False, True), ("root", "sibling", False, True), ("issuing", "issuing", True, False),
    ("issuing", "sibling", False, False), ("issuing", "middle", False, True), ("sibling", "middle", False, False)])
def test_a_peer_ca_that_admits_clients_is_refused(tmp_path, pki, peer_ca, client_ca, secret, refuses):
    (tmp_path / "secret").write_text("a secret of the cluster")
    flags = flags_of("peer port", pki, ca=getattr(pki, peer_ca).ca) + ["--cluster-secret-file=secret"] * secret
    node = serve(tmp_path, pki.cert, pki.key, getattr(pki, client_ca).ca, *flags)
    if refuses:
        assert node.launch().wait_exit() == 2 and SHARED_CA in node.log_text()
    else:
        assert node.start().stop() == 0


@pytest.mark.parametrize("peer_ca, client_ca", [("issuing", "root"), ("root", "issuing")])
def test_the_check_finds_the_ca_between_the_two_in_the_chain_of_the_node(tmp_path, pki, peer_ca, client_ca):
    chain = tmp_path / "chain"
    chain.write_text("".join(file.read_text() for file in (pki.cert, pki.issuing.ca, pki.middle.ca)))
    flags = flags_of("peer port", pki, cert=chain, ca=getattr(pki, peer_ca).ca)
    node = serve(tmp_path, pki.cert, pki.key, getattr(pki, client_ca).ca, *flags)
    assert node.launch().wait_exit() == 2 and SHARED_CA in node.log_text()


@pytest.mark.parametrize("changed, replacement", [("clients", "issuing"), ("peers", "root")])
def test_a_reload_that_would_share_a_ca_is_rejected(tmp_path, pki, changed, replacement):
    clients, peers = shutil.copy(pki.sibling.ca, tmp_path / "clients"), shutil.copy(pki.issuing.ca, tmp_path / "peers")
    with serve(tmp_path, pki.cert, pki.key, clients, *flags_of("peer port", pki, ca=peers)) as node:
        shutil.copy(getattr(pki, replacement).ca, tmp_path / changed)
        until(lambda: re.search(f"keeping the previous one.*{SHARED_CA}", node.log_text()), "the reload fails")
        assert identity(node, trusting(pki, tmp_path, pki.sibling.certificate("bob"))) == "cert:bob"
