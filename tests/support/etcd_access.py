"""Credentials for the etcd API."""


ADMIN = "an-admin-token-for-tests"
INVALID_TOKEN = ("UNAUTHENTICATED", "etcdserver: invalid auth token")
DENIED = ("PERMISSION_DENIED", "etcdserver: permission denied")


def as_admin(node, method, path, body=None):
    status, _, response = node.request(method, path, body, {"Authorization": f"Bearer {ADMIN}"})
    assert status < 300, response
    return response


def create_token(node, name, rules):
    """`rules` maps paths to rights. An earlier token with that name is revoked."""
    node.request("DELETE", f"/v1/auth/tokens/{name}", headers={"Authorization": f"Bearer {ADMIN}"})
    as_admin(node, "PUT", f"/v1/auth/policies/{name}", {"rules": [{"path": path, "may": may} for path, may in rules.items()]})
    return as_admin(node, "POST", "/v1/auth/tokens", {"name": name, "policies": [name]})["token"]
