"""A node serves its own manual at /llms.txt and /guide/."""

import functools
import html
import http.client
import json
import os
import re
import secrets
import signal
from contextlib import ExitStack, closing, suppress
from urllib.parse import urldefrag, urljoin

from tests.support.admin import admin_token_flags
from tests.support.cluster import free_ports
from tests.support.node import TOP, Node, until

PATTERNS = re.findall(r"(?m)^[a-z].*", (TOP / "deploy/manual/pages.txt").read_text())
FOLDERS = {"": "api/guide", "libraries/": "api/clients", "install/": "deploy", "benchmarks/": "tests/bench"}
PAGES = {f"{place}{path.relative_to(TOP / folder)}": path.read_text()
         for pattern in PATTERNS for path in TOP.glob(pattern) for place, folder in FOLDERS.items()
         if path.suffix == ".md" and path.is_relative_to(TOP / folder)}
MARKDOWN, HTML = "text/markdown; charset=utf-8", "text/html; charset=utf-8"
BROWSER = {"Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,*/*;q=0.8"}


def connect(node):
    return closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=60))


def get(node, path, headers=None):
    with connect(node) as connection:
        connection.request("GET", path, headers=headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read().decode(errors="replace")


def test_every_page_is_served_unchanged_except_for_its_links(node):
    def without_links(text):
        return re.sub(r"\[|\]\([^)\s]+\)| \(`\S+` in the source tree\)", "", text), re.findall(r"(?ms)^```.*?^```", text)

    assert {"locks.md", "reference/errors.md", "install/README.md", "libraries/python/README.md"} <= set(PAGES)
    aliases = {"": "README.md", "reference/": "reference/README.md", "locks.md?a=b": "locks.md"}
    for path, name in ({name: name for name in PAGES} | aliases).items():
        status, headers, text = get(node, f"/guide/{path}")
        assert (status, headers["Content-Type"]) == (200, MARKDOWN), path
        assert without_links(text) == without_links(PAGES[name]), f"{name} may have changed since coordd was built"
    assert "simulator (`tests/sim/README.md` in the source tree)" in get(node, "/guide/guarantees.md")[2]


def test_every_listed_file_exists() -> None:
    assert not [pattern for pattern in PATTERNS if not list(TOP.glob(pattern))]


def test_no_link_leads_to_a_page_that_a_node_does_not_serve(node: Node) -> None:
    """A page may still point to a test, as evidence, and to a file that the reader runs in a clone."""
    outside = {(name, path) for name in PAGES
               for path in re.findall(r"\(`(\S+)` in the source tree\)", get(node, f"/guide/{name}")[2])}
    assert not sorted((name, path) for name, path in outside
                      if not path.startswith("tests/") and (path.endswith(".md") or (TOP / path / "README.md").exists()))


def test_pages_for_maintainers_are_not_served(node: Node) -> None:
    for name in "install/release/README.md", "install/helm/coordd/templates/README.md", "benchmarks/compare/README.md":
        assert get(node, f"/guide/{name}")[0] == 404, name


def test_a_browser_gets_html_and_a_program_gets_markdown(node):
    for name in PAGES:
        assert get(node, f"/guide/{name}", BROWSER)[1]["Content-Type"] == HTML, name
    for path, same in ("", "index.html"), ("install/README.md", "install/index.html"), ("locks.md", "locks.html"):
        _, headers, text = get(node, f"/guide/{path}", {"Accept": "text/html"})
        assert text == get(node, f"/guide/{same}")[2]
        assert headers["Cache-Control"] == "no-store" and "default-src 'self'" in headers["Content-Security-Policy"]
    java = "text/html, image/gif, image/jpeg, */*; q=0.2"
    for accept in "", ",", "*/*", "application/json", "text/markdown, text/html", "text/html;q=0, */*", java:
        assert get(node, "/guide/locks.md", {"Accept": accept})[1]["Content-Type"] == MARKDOWN, accept
    assert get(node, "/llms.txt", BROWSER)[1]["Content-Type"] == MARKDOWN


def test_every_link_of_the_html_pages_and_of_the_search_leads_to_its_anchor(node):
    @functools.cache
    def text_at(path):
        status, _, text = get(node, path)
        assert status == 200 and path.startswith("/guide/"), path
        return text

    sections = json.loads(text_at("/guide/search-index.js").partition("=")[2].rstrip(";\n"))
    links = {f"/guide/{section['url']}" for section in sections}
    pages = {urldefrag(link).url for link in links}
    assert len(pages) == len(PAGES)
    for page in pages:
        targets = set(re.findall(r'(?:href|src)="(?!\w+:)([^"]*)"', text_at(page)))
        assert all(re.match(r"[^/].*[^/]$", target) for target in targets), f"{page} would not work as a static file"
        links |= {urljoin(page, target) for target in targets}
    for path, anchor in map(urldefrag, links):
        assert text_at(path) and (not anchor or text_at(path).count(f' id="{anchor}"') == 1), f"{path}#{anchor}"


def test_highlighting_keeps_the_text_of_every_example(node):
    for name, source in PAGES.items():
        blocks = re.findall(r"(?s)<pre.*?</pre>", get(node, f"/guide/{name}", BROWSER)[2])
        shown = {html.unescape(re.sub(r"<[^>]*>", "", block)) for block in blocks}
        assert set(re.findall(r"(?ms)^```[^\n]*\n(.*?)^```", source)) <= shown, name


def test_a_browser_can_cache_the_files(node):
    tag = {"If-None-Match": get(node, "/guide/search-index.js")[1]["ETag"]}
    assert get(node, "/guide/search-index.js", tag)[::2] == (304, "")
    assert get(node, "/guide/manual.js", tag)[0] == 200


def test_a_burst_of_large_files_is_limited(tmp_path):
    with Node(tmp_path, "--api-threads", "1") as node, ExitStack() as stack:
        connections = [stack.enter_context(connect(node)) for _ in range(30)]

        def burst_is_limited():
            os.kill(node.pid, signal.SIGSTOP)
            try:
                for connection in connections:
                    connection.request("HEAD", "/guide/search-index.js")
            finally:
                os.kill(node.pid, signal.SIGCONT)
            responses = [connection.getresponse() for connection in connections]
            return {(response.status, response.read()) for response in responses} == {(200, b""), (503, b"")}

        until(burst_is_limited, "a part of a burst is rejected")
        assert get(node, "/guide/search-index.js")[0] == 200


def test_every_relative_link_leads_to_a_page(node):
    seen, pending = {"/llms.txt"}, [("/llms.txt", None)]
    while pending:
        path, source = pending.pop()
        status, headers, text = get(node, path)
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
        text = PAGES[name]
        assert text.startswith(f"# {title}\n"), name
        sentence = re.sub(r" \(`\S+` in the source tree\)", "", sentence)
        assert sentence in re.sub(r"\]\(.*?\)|\[", "", text.replace("\n", " ")) or sentence in text.replace("\n", " "), name
    assert ("Settings", "reference/settings.md", "This page lists every setting of `coordd serve`.") in entries


def test_the_first_page_needs_no_final_slash(node):
    status, headers, _ = get(node, "/guide")
    assert (status, headers["Location"]) == (301, "guide/")


def test_an_unknown_page_points_to_the_index(node):
    for path in ("/guide/locks", "/guide/none.md", "/guide/../README.md", "/guide/locks.md/", "/guide//"):
        status, _, problem = node.request("GET", path)
        assert (status, problem["code"]) == (404, "route_not_found") and "/llms.txt" in problem["detail"], path


def test_the_method_and_the_host_are_checked(node):
    for path in ("/llms.txt", "/guide/locks.md"):
        assert node.request("HEAD", path)[::2] == (200, "")
        assert node.request("POST", path)[0] == 405
        assert node.request("GET", path, headers={"Host": "elsewhere.example"})[2]["code"] == "bad_host"
        assert get(node, path, {"Sec-Fetch-Site": "cross-site"})[0] == 200, "other sites may link to the manual"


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
