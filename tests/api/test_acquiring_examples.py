"""Every shell example that acquires something stops if another client has it.

An example is a command that acquires an object without showing the whole response, and the later commands of its page that use
the result. It is typed into an interactive shell, which continues after errors, and rival_curl.sh lets another client go first.
"""

import os
import re
import shutil
import subprocess
from dataclasses import dataclass
from pathlib import Path

import pytest

from tests.support.node import TOP

ACQUIRES = re.compile(r"""[/"](acquire|campaign|begin|claim|enter|ask)(?=[?'"\s)]|$)(?!":)|PUT \S*/members/""")
HIDES_RESPONSE = re.compile(r"\$\(curl|<\(curl| >|-o |\| tee|\| jq (-\w+ )?\.token")
# A command continues over indented lines, and up to the end of a compound command or a here-document.
COMMAND = re.compile(r"(?m)^(?:.*<<'?(\w+)'?\n(?s:.*?)^\1|\S.*(?:\n(?:[ \t].*|(?:else|fi|done)\b.*))*)$")
# The arguments of the scripts in deploy/examples that acquire something.
SCRIPTS = {"fencing/writer.sh": "alice text", "wordcount/worker.sh": "worker"}


@dataclass
class Example:
    setup: list
    acquire: str
    uses: list


def assigned(command):
    """Returns the variables and files that a command writes."""
    names = re.findall(r"(?m)(?:^|^if |^until |&& )\s*(\w+)=", command) + re.findall(r"(?:>|tee )(\w+\.json)", command)
    return set(names + " ".join(re.findall(r"^read -r ([\w ]+) <", command)).split())


def examples_of(text):
    commands = [match[0] for block in re.findall(r"(?ms)^```(?:sh|bash)\n(.*?)^```", text)
                for match in COMMAND.finditer(block) if not match[1]]
    for number, command in enumerate(commands):
        if not ("curl" in command and ACQUIRES.search(command) and HIDES_RESPONSE.search(command)):
            continue
        results, uses = assigned(command), []
        for later in commands[number + 1:]:
            if results & set(re.findall(r"\$\{?(\w+)", later) + re.findall(r"\w+\.json", later)) and not ACQUIRES.search(later):
                uses.append(later)
                results |= assigned(later)
            else:
                results -= assigned(later)
        setup = [each for each in commands[:number] if re.match(r"\w+=", each) and not re.search("curl|coordd|jq", each)]
        yield Example(setup, command, uses)


PAGES = [TOP / "README.md", *(page for folder in ("api", "deploy") for page in sorted((TOP / folder).rglob("*.md"))
                              if "node_modules" not in page.parts)]
EXAMPLES = {f"{page.relative_to(TOP)}-{number}": example
            for page in PAGES for number, example in enumerate(examples_of(page.read_text()), 1)}


def run_with_rival(node, directory, script, *options):
    """Returns the output of the script, and the requests that followed its first one."""
    (directory / "curl").symlink_to(Path(__file__).with_name("rival_curl.sh"))
    requests = directory / "requests"
    environment = os.environ | {
        "PATH": f"{directory}:{os.environ['PATH']}", "CURL": shutil.which("curl"), "REQUESTS": str(requests),
        "HISTFILE": os.devnull, "COORDD": f"http://127.0.0.1:{node.port}", "TMPDIR": str(directory)}
    script = "export EXAMPLE_PID=$$; set +m; coordd() { curl coordd \"$@\"; }\n" + re.sub(r":74\d\d\b", f":{node.port}", script)
    done = subprocess.run(["bash", "--norc", *options], input=script + "\n", cwd=directory, env=environment, text=True,
                          capture_output=True, start_new_session=True, timeout=120)
    first, *later = requests.read_text().splitlines()
    status = Path(f"{requests}.head").read_text().split()[1]
    assert status in ("409", "423", "503") or (status == "200" and "/claim" in first), f"not a conflict: {status} {first}"
    return done.stdout, later


def faults_of(example, node, directory):
    # For a job in the background, `wait` returns the status. A claim that finds no task is a success.
    wait = "wait $!\n" if example.acquire.endswith("&") else ""
    script = "\n".join([*example.setup, example.acquire, wait + "echo status=$?", *example.uses, "echo the shell is alive"])
    output, later = run_with_rival(node, directory, script, "-i")
    if later:
        return [f"it continues with: {later[0]}"]
    faults = [] if "the shell is alive" in output else ["it ends the reader's shell"]
    if "status=0" in output and not example.acquire.startswith("if ") and "/claim" not in example.acquire:
        faults.append("its exit status is 0")
    return faults


@pytest.mark.parametrize("place", EXAMPLES)
def test_a_rejected_example_stops(node, tmp_path, place):
    assert not faults_of(EXAMPLES[place], node, tmp_path), EXAMPLES[place].acquire


def test_each_kind_of_example_is_found():
    found = {ACQUIRES.search(example.acquire)[1] for example in EXAMPLES.values() if example.uses}
    assert found == {"acquire", "campaign", "begin", "claim", "enter", "ask", None} and "README.md-1" in EXAMPLES


@pytest.mark.parametrize("acquire, token, fault", [
    ("token=$(curl -s -X POST $lock/acquire | jq .token)", "${token:?}", "it continues"),
    ("token=$(curl -s -X POST $lock/acquire -H 'Accept: text/plain')", "${token:?}", "it continues"),
    ("token=$(curl -fs -X POST $lock/acquire -H 'Accept: text/plain')", "$token", "it continues"),
    ("token=$(curl -fs -X POST $lock/acquire | jq .token)", "${token:?}", "its exit status"),
    ("token=$(curl -fs -X POST $lock/acquire) || exit", "$token", "it ends")])
def test_an_unsafe_example_is_detected(node, tmp_path, acquire, token, fault):
    release = f'curl -X POST "$lock/release?token={token}"'
    example, = examples_of(f"```sh\nlock=localhost:7400/v1/locks/unsafe\n{acquire}\n{release}\n```\n")
    assert faults_of(example, node, tmp_path)[0].startswith(fault)


@pytest.mark.parametrize("script", [str(path.relative_to(TOP / "deploy/examples"))
                                    for path in sorted(TOP.glob("deploy/examples/*/*.sh")) if ACQUIRES.search(path.read_text())])
def test_a_rejected_script_stops_or_tries_again(node, tmp_path, script):
    _, later = run_with_rival(node, tmp_path, f"sh '{TOP}/deploy/examples/{script}' {SCRIPTS[script]}")
    assert all(ACQUIRES.search(request) for request in later)


def test_no_acquiring_example_has_a_fixed_idempotency_key():
    """Two copies of such an example would get the same grant. rival_curl.sh cannot show that, because it changes the key."""
    fixed = re.compile(r"Idempotency-Key: [^$'\"]+['\"]")
    assert not [line for page in PAGES for line in page.read_text().splitlines()
                if "curl" in line and ACQUIRES.search(line) and fixed.search(line)]
