"""The list of workers under access control. The scripts queue_workers*.script cover the states."""

from collections.abc import Callable
from pathlib import Path

from tests.support.etcd_access import ADMIN, as_admin, create_token
from tests.support.node import Node
from tests.support.admin import admin_token_flags


def test_a_state_reveals_only_queues_that_the_caller_may_read(own_node: Callable[..., Node], tmp_path: Path) -> None:
    node = own_node(*admin_token_flags(tmp_path, ADMIN))
    claim = "/v1/claims?queues=secret,mail&worker=w&ttl=1h"
    as_admin(node, "POST", "/v1/queues/mail/tasks", {"payload": 1})
    task = as_admin(node, "POST", claim)["tasks"][0]
    as_admin(node, "POST", f"/v1/queues/mail/tasks/{task['id']}/release?token={task['token']}&delay=1h")
    as_admin(node, "POST", "/v1/queues/secret/tasks", {"payload": 2})
    as_admin(node, "POST", claim)
    for path, state in ("/queues/*", "working"), ("/queues/mail", "gone"):
        headers = {"Authorization": f"Bearer {create_token(node, 'viewer', {path: ['read']})}"}
        assert node.request("GET", "/v1/queues/mail/workers", headers=headers)[2]["workers"][0]["state"] == state
