"""Runs the commands of a job of the release workflow in a bare Debian 12, as its container would."""

import re
import shutil
import subprocess
from pathlib import Path

from tests.support import conda
from tests.support.bare_system import ENTER, VERSION
from tests.support.node import TOP
from tests.support.toolchains import TOOLCHAINS

WORKFLOW = (TOP / ".github/workflows/release.yml").read_text(encoding="utf-8")
CONTEXT = {"GITHUB_WORKSPACE": "/workspace", "GITHUB_SERVER_URL": "https://github.com", "GITHUB_REPOSITORY": "Team/Coordd",
           "GITHUB_REF_NAME": f"v{VERSION}", "GITHUB_ACTOR": "alice"}
# The host may reach the package registries through a proxy.
AUTHORITIES = "usr/local/share/ca-certificates"
SYSTEM = {"PATH": "/node/bin:/usr/sbin:/usr/bin", "HOME": "/root", "NODE_EXTRA_CA_CERTS": "/etc/ssl/certs/ca-certificates.crt"}


class Job:
    """A new copy of `bare` in `root`. The directory `artifact` holds the files that pass between the jobs."""

    def __init__(self, name: str, bare: Path, root: Path, artifact: Path) -> None:
        self.text = re.split(r"\n  \w+:\n", WORKFLOW.split(f"\n  {name}:\n")[1])[0]
        self.steps: list[tuple[str, str]] = re.findall(r"^      [- ] (run|uses): (.*)$", self.text, re.M)
        self.root, self.artifact = root, artifact
        subprocess.run(["cp", "-a", bare, root], check=True)
        shutil.copytree(Path("/", AUTHORITIES), root / AUTHORITIES, dirs_exist_ok=True)
        self.write("etc/hosts", "127.0.0.1 localhost\n")
        (root / "workspace").mkdir()

    def write(self, name: str, text: str) -> None:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_text(text)

    def replace(self, old: str, new: str) -> None:
        assert any(old in step for _, step in self.steps), f"the job has no {old}"
        self.steps = [(kind, step.replace(old, new)) for kind, step in self.steps]

    def use(self, action: str) -> None:
        if action == "actions/checkout":
            subprocess.run(["git", "-c", "safe.directory=*", "clone", "--quiet", "--depth=1", TOP.as_uri(), "workspace"],
                           cwd=self.root, check=True)
        elif action == "actions/setup-node":
            node = TOOLCHAINS["typescript"]
            assert f"node-version: {node.series(node.newest)}\n" in self.text
            shutil.copytree(conda.install(f"{node.package}={node.newest}").parent, self.root / "node", symlinks=True)
        elif action == "actions/upload-artifact":
            shutil.copytree(self.root / "tmp/release", self.artifact)
        else:
            assert action == "actions/download-artifact", action
            shutil.copytree(self.artifact, self.root / "tmp/release")

    def run(self, **variables: str) -> None:
        environment = [f"{name}={value}" for name, value in (SYSTEM | CONTEXT | variables).items()]
        for kind, step in self.steps:
            if kind == "uses":
                self.use(step.split("@")[0])
            else:
                print(step, flush=True)
                subprocess.run(["unshare", "--mount", "--pid", "--kill-child", "bash", "-ec", f"{ENTER}; exit", self.root,
                                "env", "-i", "-C", "/workspace", *environment, "sh", "-ec", step],
                               stdin=subprocess.DEVNULL, check=True)
