"""A node serves the files of the web console at /ui/. tests/console/ tests the pages themselves."""

import http.client
import secrets
from contextlib import closing

from tests.support.admin import admin_token_flags
from tests.support.node import TOP, until

TYPES = {".html": "text/html; charset=utf-8", ".js": "text/javascript; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".svg": "image/svg+xml"}
CONSOLE = TOP / "api/console"
FILES = {f"/ui/{path.relative_to(CONSOLE)}": path for path in CONSOLE.rglob("*") if path.suffix in TYPES}
FILES["/ui/"] = CONSOLE / "index.html"
POLICY = "default-src 'self'; require-trusted-types-for 'script'; frame-ancestors 'none'; base-uri 'none'; form-action 'none'"


def test_every_file_is_served_with_its_type_and_the_policy(node):
    assert {path.suffix for path in FILES.values()} == set(TYPES)
    tags = set()
    with closing(http.client.HTTPConnection("127.0.0.1", node.port, timeout=60)) as connection:
        for url, path in FILES.items():
            connection.request("GET", url)
            response = connection.getresponse()
            assert (response.status, response.getheader("Content-Type")) == (200, TYPES[path.suffix]), url
            assert response.getheader("Content-Security-Policy") == POLICY
            assert response.read() == path.read_bytes(), f"{path} has changed since coordd was built"
            tags.add(response.getheader("ETag"))
    assert len(tags) == len(set(FILES.values()))


def test_a_cached_file_is_revalidated(client):
    headers = client.request("GET", "/ui/main.js")[1]
    tag, other = headers["ETag"], client.request("GET", "/ui/")[1]["ETag"]
    assert headers["Cache-Control"] == "no-cache"
    for sent in (tag, f"W/{tag}", f"{other}, {tag}", "*"):
        status, headers, body = client.request("GET", "/ui/main.js", headers={"If-None-Match": sent})
        assert (status, headers["ETag"], headers["Cache-Control"], body) == (304, tag, "no-cache", ""), sent
    for sent in (other, tag[:-2] + '"', ""):
        assert client.request("GET", "/ui/main.js", headers={"If-None-Match": sent})[0] == 200, sent


def test_the_root_redirects_relatively(client):
    for path in ("/", "/ui", "/?from=chat"):
        status, headers, _ = client.request("GET", path)
        assert (status, headers["Location"]) == (302, "ui/"), path


def test_other_paths_and_methods_are_rejected(client):
    for path in ("/ui/none.js", "/ui/README.md", "/ui/pages/", "/ui//", "/ui/main.js/", "/uix", "/ui/../CMakeLists.txt"):
        assert client.request("GET", path)[2]["code"] in ("route_not_found", "bad_path"), path
    assert client.request("HEAD", "/ui/")[::2] == (200, "")
    assert client.request("POST", "/ui/")[0] == 405


def test_other_sites_may_link_to_the_console_but_to_nothing_else(client):
    for headers in ({"Sec-Fetch-Site": "cross-site"}, {"Origin": "https://chat.example"}):
        assert [client.request("GET", path, headers=headers)[0] for path in ("/", "/ui/", "/ui/main.js")] == [302, 200, 200]
        for path in ("/v1/summary", "/v1/stats", "/metrics", "/ui/none.js", "/ui/../v1/locks"):
            assert client.request("GET", path, headers=headers)[2]["code"] == "cross_site", path
    for path in ("/", "/ui/"):
        assert client.request("GET", path, headers={"Host": "elsewhere.example"})[2]["code"] == "bad_host"


def test_the_files_need_no_token_and_no_quota(own_node, tmp_path):
    node = own_node(*admin_token_flags(tmp_path, secrets.token_hex(32)), "--client-requests-per-second", "2")
    assert f"console=http://localhost:{node.port}/ui/" in node.log_text()
    with node.client() as client:
        assert {client.request("GET", path)[0] for path in FILES} == {200}
        assert client.request("GET", "/v1/summary")[0] == 401
        until(lambda: client.request("GET", "/version")[0] == 429, "the quota applies to other pages")
        assert client.request("GET", "/ui/")[0] == 200


def test_the_console_can_be_turned_off(own_node):
    node = own_node("--ui=false")
    assert [node.request("GET", path)[0] for path in ("/", "/ui", "/ui/", "/ui/main.js", "/version")] == [404] * 4 + [200]
    assert "console=off" in node.log_text()
