"""A node serves its own manual at /llms.txt and /guide/."""

import http.client
import os
import re
import secrets
from contextlib import closing, suppress
from urllib.parse import urldefrag, urljoin

from tests.support.admin import admin_token_flags
from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, until
from tests.tidy.links import anchors

GUIDE = TOP / "api/guide"
PAGES = {str(path.relative_to(GUIDE)): path.read_bytes() for path in GUIDE.rglob("*.md")}
MARKDOWN = "text/markdown; charset=utf-8"


def as_served(name):
    def plain_if_outside(link):
        path = os.path.normpath((GUIDE / name).parent / link[2])
        if path.startswith(f"{GUIDE}/"):
            return link[0]
        return f"{link[1]} (`{os.path.relpath(path, TOP)}{link[3]}` in the source tree)"

    return re.sub(r"\[([^\[\]]*)\]\((\.\./[^)]*?)(/?)\)", plain_if_outside, PAGES[name].decode())


def test_every_page_is_served_unchanged_except_for_links_that_leave_the_manual(node):
    assert "locks.md" in PAGES and "reference/errors.md" in PAGES
    aliases = {"": "README.md", "reference/": "reference/README.md", "locks.md?a=b": "locks.md"}
    with closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)) as connection:
        for path, name in ({name: name for name in PAGES} | aliases).items():
            connection.request("GET", f"/guide/{path}")
            response = connection.getresponse()
            assert (response.status, response.getheader("Content-Type")) == (200, MARKDOWN), path
            assert response.read().decode() == as_served(name), f"{name} may have changed since coordd was built"
    assert "(`deploy/README.md` in the source tree)" in as_served("README.md")


def test_every_relative_link_leads_to_a_page(node):
    seen, pending = {"/llms.txt"}, [("/llms.txt", None)]
    while pending:
        path, source = pending.pop()
        status, headers, text = node.request("GET", path)
        assert status == 200, f"{source} links to {path}"
        if headers["Content-Type"] != MARKDOWN:
            continue
        prose = re.sub(r"(?ms)^ *```.*?^ *```|`[^`\n]*`", "", text)
        targets = {urldefrag(urljoin(path, link)).url for link in re.findall(r"\]\((?!\w+:)([^)\s]+)\)", prose)}
        pending += [(target, path) for target in sorted(targets - seen)]
        seen |= targets
    assert seen >= {f"/guide/{name}" for name in PAGES}


def test_the_index_lists_every_page_with_its_title_and_first_sentence(node):
    status, headers, index = node.request("GET", "/llms.txt")
    assert (status, headers["Content-Type"]) == (200, MARKDOWN) and index.startswith("# coordd\n\n> ")
    entries = re.findall(r"(?m)^- \[(.+)\]\(guide/(\S+)\): (.+)$", index)
    assert sorted(name for _, name, _ in entries) == sorted(PAGES)
    for title, name, sentence in entries:
        text = PAGES[name].decode()
        assert text.startswith(f"# {title}\n"), name
        assert sentence in re.sub(r"\]\(.*?\)|\[", "", text.replace("\n", " ")) or sentence in text.replace("\n", " "), name
    assert ("Settings", "reference/settings.md", "This page lists every setting of `coordd serve`.") in entries


def test_the_pages_of_earlier_releases_lead_to_their_new_homes(node):
    for name in ("barriers", "breakers", "cluster", "commits", "counters", "fencing", "latches", "leases", "limits", "once",
                 "rates", "transactions", "wrappers"):
        status, headers, text = node.request("GET", f"/guide/{name}.md?a=b")
        assert status == 301 and f"]({headers['Location']})" in text, name
        page, anchor = urldefrag(headers["Location"])  # It is relative, so that it works behind a path prefix.
        assert page in PAGES and anchor in anchors(GUIDE / page) | {""}, name


def test_an_unknown_page_points_to_the_index(node):
    for path in ("/guide", "/guide/locks", "/guide/none.md", "/guide/../README.md", "/guide/locks.md/", "/guide//"):
        status, _, problem = node.request("GET", path)
        assert (status, problem["code"]) == (404, "route_not_found") and "/llms.txt" in problem["detail"], path


def test_the_method_and_the_host_are_checked(node):
    for path in ("/llms.txt", "/guide/locks.md"):
        assert node.request("HEAD", path)[::2] == (200, "")
        assert node.request("POST", path)[0] == 405
        assert node.request("GET", path, headers={"Host": "elsewhere.example"})[2]["code"] == "bad_host"


def test_the_manual_needs_no_token(tmp_path):
    with Node(tmp_path, *admin_token_flags(tmp_path, secrets.token_hex(32))) as node:
        assert [node.request("GET", path)[0] for path in ("/v1/locks", "/llms.txt", "/guide/locks.md")] == [401, 200, 200]


def test_the_manual_and_the_console_need_no_leader(tmp_path):
    port, *peers = free_ports(4)
    members = ",".join(f"n{number}=127.0.0.1:{peer}" for number, peer in enumerate(peers, 1))
    with Node(tmp_path, "--listen", f"127.0.0.1:{port}", "--peer-listen", f"127.0.0.1:{peers[0]}",
              "--name", "n1", "--initial-cluster", members).launch() as node:
        node.port = port

        def readiness():
            with suppress(ConnectionError):
                return node.request("GET", "/readyz")[0]

        assert until(readiness, "the node responds", pause_s=0.02) == 503
        assert [node.request("GET", path)[0] for path in ("/llms.txt", "/guide/locks.md")] == [200, 200]
        assert node.request("GET", "/ui/")[0] == 200
