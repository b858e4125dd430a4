"""All jobs of the release workflow, for the last commit. Each runs in a bare Debian 12, and publishes to loopback."""

import tempfile
from pathlib import Path
from typing import Any

import pytest

from tests.deploy.conftest import TREES
from tests.deploy.registries import TOKEN, serving
from tests.deploy.workflow import Job
from tests.support.bare_system import VERSION

pytestmark = [pytest.mark.campaign, pytest.mark.skipif(not TREES.is_dir(), reason="needs the systems of tests/deploy/run.sh")]


def test_a_tag_builds_and_publishes_a_release(hub: Any, registry: str) -> None:
    with tempfile.TemporaryDirectory(dir=TREES) as directory, serving(Path(directory, "git")) as registries:
        bare, artifact = TREES / "bookworm", Path(directory, "artifact")
        Job("build", bare, Path(directory, "build"), artifact).run()

        job = Job("publish", bare, Path(directory, "publish"), artifact)
        job.replace("ghcr.io", registry)
        job.write("root/.config/containers/registries.conf", f'[[registry]]\nlocation = "{registry}"\ninsecure = true\n')
        job.run(GITHUB_API_URL=hub.url, GITHUB_TOKEN=TOKEN)
        assert not hub.release["draft"] and hub.release["files"] == {path.name: path.read_bytes() for path in artifact.iterdir()}

        for target in "go", "pypi":
            job = Job("upload", bare, Path(directory, target), artifact)
            job.replace("${{ matrix.registry }}", target)
            # Only the upload is confined to loopback, because apt needs its archive.
            job.replace("bash deploy/release/", f"https_proxy={registries.url} bash deploy/release/")
            job.write("root/.gitconfig", registries.git_config())
            job.run(**registries.variables() | {"UPLOAD_TOKEN": TOKEN, "https_proxy": ""})

        registries.trusting = {"coordd", "coordd-server"}
        job = Job("npm", bare, Path(directory, "npm"), artifact)
        assert "id-token: write" in job.text
        job.run(**registries.variables() | registries.identity_variables())
        packages = [*artifact.glob("*.whl"), *artifact.glob("*.tgz")]
        assert registries.files == {path.name: path.read_bytes() for path in packages}
        assert (registries.git / f"refs/tags/api/clients/go/v{VERSION}").exists()
