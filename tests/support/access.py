"""A node with access control, and requests with access tokens."""

import pytest

ADMIN = "an-admin-token-for-tests"


def bearer(token):
    return {"Authorization": f"Bearer {token}"}


@pytest.fixture
def guarded(own_node, tmp_path):
    """A node with access control; the admin's token lies in tmp_path/admin."""
    (tmp_path / "admin").write_text(ADMIN + "\n")
    (tmp_path / "admin").chmod(0o644)
    return own_node("--admin-token-file", str(tmp_path / "admin"))


def ask(node, token, method, path, body=None, **headers):
    return node.request(method, path, body, (bearer(token) if token else {}) | headers)


def make_token(node, name, *rules):
    policy = {"rules": [{"path": path, "may": may.split()} for path, may in rules]}
    assert ask(node, ADMIN, "PUT", f"/v1/auth/policies/{name}", policy)[0] == 200
    status, _, made = ask(node, ADMIN, "POST", "/v1/auth/tokens", {"name": name, "policies": [name]})
    assert status == 201
    return made["token"]
