"""Runs the examples of a page of the manual against a real node, and compares or records their output.

- Each ```sh block is an example. All examples of a page run in one bash with `set -e -o pipefail`, in an empty
  directory, against a fresh node. The ports 7400 to 7499 are replaced by free ones. Use ```bash for a block that must not run.
- A ```json or ```text block directly after an example is its output, standard error included. An example without one may
  print anything but an error response.
- `curl -N` in the foreground is stopped after its first event, or after N events if the output block begins with
  ```text events=N. Background jobs are stopped at the end of the page.
- The output must have the same fields, strings and list lengths as the page. Numbers are compared only in the fields that
  EXACT_NUMBERS names, because tokens, revisions and times differ from run to run.
- A page that passes only if the machine responds in time contains the comment <!-- timing -->.
- A page that contains the comment <!-- starts its own nodes --> gets no node. A plain `coordd serve` listens on the port
  that replaces 7400.

This command fills in the output blocks of pages. It leaves the blocks that are still right as they are:

    TEST_COORDD=build/coordd /usr/bin/python3 -m tests.api.guide_examples api/guide/locks.md
"""

import contextlib
import os
import re
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from tests.support.cluster import free_ports
from tests.support.json_text import format_json, parse_json_values
from tests.support.node import Node, binary

EXAMPLE = re.compile(r"(?ms)^```sh\n(?P<script>.*?)^```\n"
                     r"(?:\n*```(?P<form>json|text)(?: events=(?P<events>\d+))?\n(?P<shown>.*?)^```$)?")
PORT = re.compile(r"(?<=:)74\d\d\b")
UNREPLACED_PORT = re.compile(r"(?<![\w.])740[01]\b|:74\d?[$\[{]")
EXACT_NUMBERS = {"status", "value", "previous", "count", "attempt", "attempts", "permits", "version", "waiters", "position"}
VARYING = re.compile(r"\b(?:[\w-]*_[\w-]{30,}|L?[0-9a-fA-F]*[0-9][0-9a-fA-F]*)\b|\d+")  # secrets, IDs and numbers
NOTICE = re.compile(r"(?m)^coordd (?:lock|elect): waiting for .*\n")  # It appears only if the wait happens to last three seconds.

PRELUDE = r"""set -e -o pipefail
stream() {
    local file reader
    file=$(mktemp -p "$OUTPUTS")
    env curl -sS "$@" >"$file" &
    reader=$!
    until [ "$(grep -c '"type":.*}' "$file")" -ge "$EVENTS" ] || ! kill -0 $reader 2>/dev/null; do sleep 0.02; done
    kill $reader 2>/dev/null || wait $reader || return
    awk -v last="$EVENTS" '{ print } /"type":.*}/ && ++events == last { exit }' "$file"
}
curl() {
    if [[ " $* " =~ \ -s?N\  && $BASHPID == "$$" ]]; then stream "$@"; else command curl -sS "$@"; fi
}
"""


@dataclass
class Example:
    match: re.Match
    printed: str = ""

    def is_right(self):
        if self.match["form"] is None:
            return '"type":"urn:coordd:' not in self.printed
        if self.match["form"] == "text":
            return masked(self.printed).split() == masked(NOTICE.sub("", self.match["shown"])).split()
        try:
            return masked(parse_json_values(self.printed)) == masked(parse_json_values(self.match["shown"]))
        except ValueError:
            return False

    def recorded(self):
        if self.match["form"] == "text":
            return self.printed.replace("\r\n", "\n").rstrip() + "\n"
        return "".join(format_json(value) + "\n" for value in parse_json_values(self.printed))

    def __str__(self):
        return f"\n{self.match['script']}--- printed:\n{self.printed}\n--- the page shows:\n{self.match['shown'] or ''}"


def masked(value, field=None):
    """Returns the value without the parts that differ from run to run."""
    if isinstance(value, dict):
        return {name: masked(item, name) for name, item in value.items()}
    if isinstance(value, list):
        return [masked(item) for item in value]
    if isinstance(value, str):
        return VARYING.sub("#", value)
    if isinstance(value, bool) or value is None or field in EXACT_NUMBERS:
        return value
    return "#"


def skipped_examples(text):
    """Returns the lines that look like the start of an example, but that EXAMPLE does not match."""
    text = EXAMPLE.sub("", text)
    fences = re.findall(r"(?im)^[ \t>]*(?:```|~~~)+ *(?:sh|shell|console|zsh)\b.*", text)
    prose = re.sub(r"(?ms)^ *```\w.*?^ *```$", "", text)
    return fences + re.findall(r"(?m)(?:^ {4,}|^ *```\n *)(?:\$ )?(?:curl|coordd) .*", prose)


def run_script(script, directory, environment):
    """Runs the script, and then stops everything that it started. Returns its exit status."""
    with subprocess.Popen(["bash", "-c", script], cwd=directory, env=os.environ | environment, stdin=subprocess.DEVNULL,
                          start_new_session=True) as shell:
        try:
            return shell.wait(timeout=300)
        finally:
            try:
                os.killpg(shell.pid, signal.SIGKILL)
            except ProcessLookupError:
                pass


def run_page(text, directory):
    """Runs all examples of a page, and returns them with what they printed."""
    examples = [Example(match) for match in EXAMPLE.finditer(text)]
    work, outputs = directory / "work", directory / "outputs"
    work.mkdir()
    outputs.mkdir()
    script = PRELUDE + "".join(
        f"EVENTS={example.match['events'] or 1}\n{{\n{example.match['script']}}} >\"$OUTPUTS/{number}\" 2>&1\n"
        for number, example in enumerate(examples))
    assert not UNREPLACED_PORT.search(PORT.sub("", script)), "write each port in full after a colon, so that it can be replaced"
    with contextlib.ExitStack() as stack:
        ports = {port: str(free_ports(1)[0]) for port in sorted({"7400", *PORT.findall(script)})}
        if "<!-- starts its own nodes -->" not in text:
            node = Node(directory / "node").start()
            stack.callback(node.check_log)
            stack.callback(node.kill9)
            ports["7400"] = str(node.port)
        status = run_script(PORT.sub(lambda port: ports[port[0]], script), work, {
            "OUTPUTS": str(outputs), "TMPDIR": str(directory), "COORDD_ENDPOINTS": f"http://localhost:{ports['7400']}",
            "COORDD_LISTEN": f"127.0.0.1:{ports['7400']}", "PATH": f"{Path(binary()).resolve().parent}:{os.environ['PATH']}"})
    started = [(example, outputs / str(number)) for number, example in enumerate(examples) if (outputs / str(number)).exists()]
    for example, output in started:
        example.printed = NOTICE.sub("", output.read_text(errors="replace")).replace(f"{work}/", "")
        for shown, used in ports.items():
            example.printed = re.sub(rf":{used}\b", f":{shown}", example.printed)
    assert status == 0, f"an example ended with status {status}:{started[-1][0] if started else script}"
    assert len(started) == len(examples), f"an example ended the shell, so the later ones did not run:{started[-1][0]}"
    return examples


def record(page):
    text = page.read_text()
    with tempfile.TemporaryDirectory() as directory:
        examples = run_page(text, Path(directory))
    for example in reversed(examples):
        if example.is_right():
            continue
        assert example.match["form"], f"{page}: an example without an output block got an error:{example}"
        try:
            text = text[:example.match.start("shown")] + example.recorded() + text[example.match.end("shown"):]
        except ValueError:
            sys.exit(f"{page}: the output of an example is not JSON:{example}")
    page.write_text(text)


if __name__ == "__main__":
    for name in sys.argv[1:]:
        record(Path(name))
