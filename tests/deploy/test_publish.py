"""deploy/release/publish.sh with a small release, a real registry and an imitation of GitHub's API, both on loopback."""

import json
import os
import shutil
import socket
import subprocess
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs

import pytest

from tests.deploy.conftest import run
from tests.support.cluster import free_ports
from tests.support.node import TOP, until

TOKEN, TOKEN_BCRYPT = "token-of-the-test", "$2b$04$MC1BxcjhXoAcJ2qMua8rpOf0xhaK3e6HjlSYRQgivVz2yQAF8ZNCe"
RELEASES = "/repos/Team/Coordd/releases"

pytestmark = pytest.mark.skipif(not (shutil.which("skopeo") and shutil.which("docker-registry")),
                                reason="needs the packages of deploy/setup.sh deploy")


class GitHub(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"

    def execute(self, body):
        hub, (path, _, query) = self.server, self.path.partition("?")
        route = self.command, path.removeprefix(RELEASES)
        if self.headers["Authorization"] != f"Bearer {TOKEN}":
            return 401
        if route == ("GET", "/tags/v1.2.3"):
            return 200 if hub.release and not hub.release["draft"] else 404
        if route == ("POST", ""):
            hub.release = json.loads(body) | {"files": {}}
        elif route == ("POST", "/uploads") and hub.accepts_files and hub.release["draft"]:
            hub.release["files"][parse_qs(query)["name"][0]] = body
        elif route == ("PATCH", "/7"):
            hub.release |= json.loads(body)
        elif route == ("DELETE", "/7"):
            hub.release = None
        else:
            return 500
        return 201

    def respond(self):
        self.send_response(self.execute(self.rfile.read(int(self.headers.get("Content-Length", 0)))))
        body = json.dumps({"id": 7, "upload_url": self.server.url + "/uploads{?name,label}"}).encode()
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    do_GET = do_POST = do_PATCH = do_DELETE = respond


@pytest.fixture
def hub():
    with ThreadingHTTPServer(("127.0.0.1", 0), GitHub) as server:
        server.url, server.release, server.accepts_files = f"http://127.0.0.1:{server.server_port}", None, True
        threading.Thread(target=server.serve_forever, args=(0.02,)).start()
        yield server
        server.shutdown()


@pytest.fixture
def registry(tmp_path):
    def listens():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    port, = free_ports(1)
    (tmp_path / "users").write_text(f"alice:{TOKEN_BCRYPT}\n")
    (tmp_path / "registry.yml").write_text(json.dumps({
        "version": "0.1", "http": {"addr": f"127.0.0.1:{port}"}, "storage": {"inmemory": {}}, "log": {"level": "error"},
        "auth": {"htpasswd": {"realm": "test", "path": str(tmp_path / "users")}}}))
    with subprocess.Popen(["docker-registry", "serve", tmp_path / "registry.yml"], env={}) as process:
        try:
            until(listens, "the registry listens", pause_s=0.02)
            yield f"127.0.0.1:{port}"
        finally:
            process.kill()


@pytest.fixture
def files(tmp_path):
    script = """
        mkdir 'the files'; cd 'the files'
        for architecture in amd64 arm64; do
            stem=coordd-1.2.3-linux-$architecture
            mkdir ../$architecture; echo $architecture | tee ../$architecture/coordd $stem.{cdx,openvex}.json
            tar -C .. -czf $stem.tar.gz $architecture
        done
        python3 "$0" . 1.2.3 amd64=../amd64 arm64=../arm64
        echo source >h2o_2.2.5+dfsg2.orig.tar.xz
        sha256sum * >SHA256SUMS"""
    run("bash", "-ec", script, str(TOP / "deploy/release/image.py"), cwd=tmp_path)
    return tmp_path / "the files"


@pytest.fixture
def publish(files, hub, registry, tmp_path):
    """Returns the error output, or None after a success."""
    def call(tag="v1.2.3", **changes):
        variables = {"PATH": os.environ["PATH"], "HOME": str(tmp_path), "GITHUB_API_URL": hub.url, "GITHUB_TOKEN": TOKEN,
                     "GITHUB_REPOSITORY": "Team/Coordd", "GITHUB_ACTOR": "alice"}
        done = subprocess.run(["bash", TOP / "deploy/release/publish.sh", files, tag, registry], env=variables | changes,
                              capture_output=True, text=True, timeout=200, check=False)
        assert TOKEN not in done.stdout + done.stderr
        return done.stderr if done.returncode else None

    (tmp_path / ".config/containers").mkdir(parents=True)
    (tmp_path / ".config/containers/registries.conf").write_text(f'[[registry]]\nlocation = "{registry}"\ninsecure = true\n')
    return call


def pulled(registry, architecture="amd64"):
    return run("skopeo", "--override-arch", architecture, "inspect", "--config", "--tls-verify=false", f"--creds=alice:{TOKEN}",
               f"docker://{registry}/team/coordd:1.2.3", check=False)


def test_all_files_and_both_images_are_published_once(publish, files, hub, registry):
    assert publish() is None
    assert "already has a release" in publish()
    assert (hub.release["tag_name"], hub.release["draft"]) == ("v1.2.3", False)
    assert hub.release["files"] == {path.name: path.read_bytes() for path in files.iterdir()}
    assert f"{registry}/team/coordd:1.2.3" in hub.release["body"]
    for architecture in "amd64", "arm64":
        assert json.loads(pulled(registry, architecture))["architecture"] == architecture


def test_a_failure_publishes_nothing_and_can_be_repeated(publish, files, hub, registry):
    def fails(message, **changes):
        assert message in publish(**changes)
        assert not hub.release and not pulled(registry)

    fails("does not match these files", tag="v1.2.4")
    fails("GITHUB_TOKEN is not set", GITHUB_TOKEN="")
    fails("status 401", GITHUB_TOKEN="expired")
    fails("could not push", GITHUB_ACTOR="bob")
    (files / "extra").touch()
    fails("do not match SHA256SUMS")
    (files / "extra").unlink()
    hub.accepts_files = False
    fails("status 500")
    hub.accepts_files = True
    assert publish() is None
