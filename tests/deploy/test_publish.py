"""deploy/release/publish.sh with a small release, a real registry and an imitation of GitHub's API, both on loopback."""

import json
import os
import shutil
import subprocess
import tarfile

import pytest

from tests.deploy.conftest import run
from tests.deploy.registries import TOKEN
from tests.support.node import TOP

pytestmark = pytest.mark.skipif(not (shutil.which("skopeo") and shutil.which("docker-registry")),
                                reason="needs the packages of deploy/setup.sh deploy")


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


@pytest.mark.parametrize("architecture", ["amd64", "arm64"])
def test_each_architecture_has_an_archive_for_both_image_stores_of_docker(files, architecture, tmp_path):
    path = files / f"coordd-1.2.3-image-{architecture}.tar"
    run("skopeo", "copy", f"docker-archive:{path}:coordd:1.2.3", f"dir:{tmp_path}/loaded")
    assert json.loads(run("skopeo", "inspect", "--config", f"dir:{tmp_path}/loaded"))["architecture"] == architecture
    with tarfile.open(path) as archive:
        (index,) = json.load(archive.extractfile("index.json"))["manifests"]
    assert index["annotations"]["io.containerd.image.name"] == "docker.io/library/coordd:1.2.3"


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
