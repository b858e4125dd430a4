"""Every line of the pages in api/guide does what it says, against a node of its own. What is indented by four is run, in one
shell for each page; a stream (`curl -N`) is stopped after its first event."""

import os
import re
import shlex
import subprocess
from pathlib import Path

import pytest

from tests.api.guide_examples import EXAMPLE, run_page
from tests.support.cluster import free_ports
from tests.support.node import binary

GUIDE = Path(__file__).resolve().parents[2] / "api" / "guide"
HEAD = f"""set -e -o pipefail
PATH={shlex.quote(str(Path(binary()).resolve().parent))}:$PATH
""" + """
stream() {
    : >stream.out
    env curl -fsS "$@" >stream.out &
    local reader=$!
    until grep -qE '"type":.*}' stream.out || ! kill -0 $reader 2>/dev/null; do sleep 0.02; done
    kill $reader 2>/dev/null || wait $reader || return
    cat stream.out
}
curl() { if [[ " $* " == *" -N"* ]]; then stream "$@"; else command curl -fsS "$@"; fi; }"""


def get(node, path):
    return node.request("GET", path)[2]


def groups(node, _):
    assert node.request("GET", "/v1/groups/web")[0] == 404
    assert sum(shard["owner"] == "b" for shard in get(node, "/v1/groups/workers/shards")["shards"]) == 1


def queues(node, done):
    assert "410" in done.stderr and done.stderr.count("curl:") == 1, done.stderr
    assert done.stdout.count('"deduplicated":true') == 1
    tasks = get(node, "/v1/queues/thumbs/tasks?state=done")["tasks"]
    assert {get(node, f"/v1/queues/thumbs/tasks/{task['id']}")["result"] for task in tasks} == {
        "made a thumb of a.jpg", "made a thumb of b c.jpg"}
    assert get(node, "/v1/queues/jobs")["dead"] == 0 and node.request("GET", "/v1/queues/index")[0] == 404


def schedules(node, _):
    assert get(node, "/v1/schedules/nightly")["counts"]["manual"] == 1


def command_line(node, _):
    tasks = get(node, "/v1/queues/greet/tasks?state=done")["tasks"]
    assert {get(node, f"/v1/queues/greet/tasks/{task['id']}")["result"] for task in tasks} == {"hello, ann", "hello, bob"}
    assert get(node, "/v1/locks/report")["history"][0]["reason"] == "released" and get(node, "/v1/kv/report/last")
    assert get(node, "/v1/groups/web/members/n1")["state"] == "left"


def once(node, done):
    assert "never printed" not in done.stdout
    assert get(node, "/v1/once/nightly")["state"] == "done" and get(node, "/v1/once/migrate-42")["state"] == "open"


def counters(node, _):
    assert get(node, "/v1/counters/ids")["value"] == 1000 and get(node, "/v1/counters/seats")["value"] == 0


def barriers(node, _):
    barrier = get(node, "/v1/barriers/step")
    assert barrier["ended"] == barrier["token"] and not barrier["people"]


def breakers(node, _):
    assert get(node, "/v1/breakers/pay")["state"] == "closed" and get(node, "/v1/breakers/pay")["token"] > 1


def commits(node, _):
    commit = get(node, "/v1/commits/order-17")
    assert commit["state"] == "committed" and not commit["missing"]


# page: how many lines it has at least, what they print, and what they leave behind
PAGES = {
    "once": (8, ["the report is made", "each night", '"rows":7'], once),
    "counters": (7, ['"value":1000,"previous":0'], counters),
    "latches": (6, ['"count":0,"open":true'], None),
    "barriers": (7, ['"inside":true'], barriers),
    "rates": (7, ["not now", '"burst":20'], None),
    "breakers": (8, ["open: nobody calls"], breakers),
    "commits": (7, ['"state":"committed"'], commits),
    "groups": (30, ['"state":"satisfied"', "n1 10.0.0.1:80 alive"], groups),
    "queues": (40, ['"cancel_requested"'], queues),
    "schedules": (8, [], schedules),
    "theory": (22, ['"leader"', '"succeeded":true', '"id":"n1"', '"state":"blocked"', '"state":"aborted"'], None),
}


# These pages must see a circuit breaker in a state that lasts only a few seconds.
TIMING = {"breakers", "groups"}


FENCED = {page.stem: page.read_text() for page in sorted(GUIDE.glob("*.md"))}
FENCED = {page: text for page, text in FENCED.items() if any(match["form"] for match in EXAMPLE.finditer(text))}


@pytest.mark.parametrize("page", [
    pytest.param(page, marks=[pytest.mark.timing] if "<!-- timing -->" in text else []) for page, text in FENCED.items()])
def test_the_examples_print_what_the_page_shows(tmp_path, page):
    wrong = [str(example) for example in run_page(FENCED[page], tmp_path) if not example.is_right()]
    assert not wrong, "".join(wrong)


@pytest.mark.parametrize("page", [
    pytest.param(page, marks=[pytest.mark.timing] if page in TIMING else []) for page in PAGES
    if page not in FENCED and (GUIDE / f"{page}.md").exists()])
def test_every_line_runs(own_node, tmp_path, page):
    least, printed, left = PAGES[page]
    text = re.sub(r"(?ms)^```\w*$.*?^```$", "", (GUIDE / f"{page}.md").read_text())
    lines = [line[4:] for line in text.splitlines() if line.startswith("    ")]
    assert len(lines) >= least
    node = own_node()
    script = "\n".join([HEAD] + lines).replace("localhost:7400", f"localhost:{node.port}")
    script = script.replace("localhost:7443", f"localhost:{free_ports(1)[0]}")
    assert not re.search(r"(127\.0\.0\.1|\[::1\]):7400", script), "the page would reach a coordd that the user is running"
    done = subprocess.run(["bash", "-c", script], cwd=tmp_path, capture_output=True, text=True, timeout=120,
                          env=os.environ | {"COORDD_ENDPOINTS": f"http://localhost:{node.port}"})
    assert done.returncode == 0, done.stdout[-2000:] + done.stderr
    assert not [part for part in printed if part not in done.stdout]
    if left:
        left(node, done)


def test_all_pages_are_listed():
    listed = set(re.findall(r"\]\(([\w-]+)\.md\)", (GUIDE / "README.md").read_text()))
    assert listed == {page.stem for page in GUIDE.glob("*.md")} - {"README"}
