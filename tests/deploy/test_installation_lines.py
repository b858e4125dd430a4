"""The installation lines in the READMEs of the client libraries work as written on a bare Debian.

Each case runs the lines in a new home directory with a clone of the last commit, and then takes a lock with the library.
Debian's packages provide the toolchains. pip, Maven and npm download their build tools from the usual registries.
"""

import re
import shutil
import subprocess
import tempfile
from pathlib import Path

import pytest

from tests.deploy.conftest import TREES, run
from tests.support.bare_system import ENTER, VERSION, System, needs_release
from tests.support.installed_library import program
from tests.support.maven import DEPENDENCY, POM, REPOSITORIES
from tests.support.node import TOP, Node
from tests.support.npm import PINNED_AT

pytestmark = [pytest.mark.campaign, needs_release]

PYTHON, JAVA, GO, TYPESCRIPT = (f"api/clients/{language}" for language in ("python", "java", "go", "typescript"))
PYTHON_AND_JAVA = "ca-certificates git python3-venv default-jdk-headless maven"
# Debian 12's Go and Node.js are older than the READMEs require.
PACKAGES = {"bookworm": PYTHON_AND_JAVA, "trixie": f"{PYTHON_AND_JAVA} golang-go nodejs npm"}
only_debian_13 = pytest.mark.parametrize("debian", ["trixie"], indirect=True)

SESSION = """export PIP_CONSTRAINT=/origin/tests/support/constraints.txt PIP_CERT=/etc/ssl/certs/ca-certificates.crt
export NPM_CONFIG_BEFORE={pinned_at} NODE_EXTRA_CA_CERTS=$PIP_CERT
export HOME={home} MAVEN_OPTS=-Duser.home={home}
cd
git config --global user.name Test
git config --global user.email test@example.org
git clone --quiet /origin CHECKOUT
{{
{install}
}} >&2
cd
{start}"""


def documented(folder, pattern):
    return re.search(pattern, (TOP / folder / "README.md").read_text(encoding="utf-8"))[0]


def inside(system, script):
    """Returns a command that runs the script without the settings of the host, such as JAVA_HOME."""
    return ("unshare", "--mount", "--pid", "--kill-child", "bash", "-ec", f"{ENTER}; exit", str(system.root),
            "su", "--login", "--whitelist-environment=COORDD_ENDPOINTS", "root", "-c", f"set -e; {script}")


@pytest.fixture(scope="module", params=PACKAGES)
def debian(request):
    with tempfile.TemporaryDirectory(dir=TREES) as directory:
        system = System(request.param, Path(directory))
        run("git", "-c", "safe.directory=*", "clone", "--quiet", "--no-hardlinks", str(TOP), str(system.root / "origin"))
        authorities = "usr/local/share/ca-certificates"  # The host may reach the registries through a proxy.
        shutil.copytree(Path("/", authorities), system.root / authorities, dirs_exist_ok=True)
        run(*inside(system, f"apt-get -qq update; apt-get -qq install --no-install-recommends {PACKAGES[request.param]}"),
            stdin=subprocess.DEVNULL)
        yield system


@pytest.fixture
def node(tmp_path):
    """Each case has its own node, because takes_a_lock counts the holds in a lock's history, which keeps only a few."""
    with Node(tmp_path / "node") as running:
        yield running


@pytest.fixture
def works(debian, takes_a_lock):
    """Creates the files in a new home directory, runs the lines `install` there, and checks that `start` takes a lock."""
    def check(files, install, start):
        home = Path(tempfile.mkdtemp(dir=debian.root / "home"))
        for name, text in files.items():
            (home / name).parent.mkdir(parents=True, exist_ok=True)
            (home / name).write_text(text, encoding="utf-8")
        script = SESSION.format(home=f"/home/{home.name}", install=install, start=start, pinned_at=PINNED_AT)
        takes_a_lock(*inside(debian, script))

    return check


@pytest.mark.parametrize("source", ["checkout", "git", "wheel"])
def test_python(works, source):
    if source == "checkout":
        install = "cd CHECKOUT; " + documented(PYTHON, "pip install .*")
    elif source == "git":
        install = documented(PYTHON, r"pip install .*git\+.*").replace("/REPOSITORY", "$HOME/CHECKOUT")
    else:
        install = documented("deploy", "pip install FILE").replace("FILE", "/release/coordd-*.whl")
    works({"main.py": program("python")}, f"{documented(PYTHON, 'python3 -m venv .*')}\n{install}", "python main.py")


@pytest.mark.parametrize("source", ["checkout", "release"])
def test_java(works, source):
    if source == "checkout":
        install, repositories = f"(cd CHECKOUT; {documented(JAVA, r'mvn -f [^`]*')})", ""
    else:
        folder = documented(JAVA, r"repository/coordd/[^`]*")
        install, repositories = f"mkdir -p {folder}; cp /release/*.jar /release/*.pom {folder}", REPOSITORIES
    files = {"pom.xml": POM.format(DEPENDENCY, repositories),
             "src/main/java/Main.java": documented(JAVA, r"(?s)(?<=```java\n).*?(?=```)")}
    jar = f".m2/repository/coordd/coordd/{VERSION}/coordd-{VERSION}.jar"
    works(files, f"{install}\nmvn compile", f"java -cp target/classes:{jar} Main")


@only_debian_13
def test_go(works):
    install = documented(GO, r"go mod edit .*").replace("/path/to/coordd", "$HOME/CHECKOUT")
    works({"main.go": program("go")}, f"go mod init billing\n{install}", "go run .")


@only_debian_13
@pytest.mark.parametrize("before", ["\n    ", "release | `", "checkout | `", "repository | `"],
                         ids=["first line", "archive", "checkout", "git"])
def test_typescript(works, before):
    install = documented(TYPESCRIPT, f"(?<={re.escape(before)})npm [^`\n]*").replace("/REPOSITORY", "$HOME/CHECKOUT")
    branch = f"(cd CHECKOUT; {documented(TYPESCRIPT, 'git branch npm .*')})"
    prepare = branch if install.startswith("npm pack") else "cp /release/*.tgz ."
    works({"main.mjs": program("ts")}, f"{prepare}\n{install}", "node main.mjs")
