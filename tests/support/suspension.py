"""Changes --suspend of a running node."""

import signal
from typing import Any

from tests.support.node import Node, until


def configure(node: Node) -> None:
    """Gives the node a configuration file. Call it before the node starts."""
    (node.directory / "coordd.conf").touch()
    node.flags += ["--config", str(node.directory / "coordd.conf")]


def suspend(node: Node, operations: str) -> None:
    before = node.log_text().count("SIGHUP: ")
    (node.directory / "coordd.conf").write_text(f"suspend = {operations}\n")
    node.signal(signal.SIGHUP)
    until(lambda: node.log_text().count("SIGHUP: ") > before, "the node has handled SIGHUP")


def is_suspended(response: tuple[int, Any, Any]) -> bool:
    return response[0] == 503 and response[2]["code"] == "operation_suspended"


def diagnosed(node: Node) -> list[str]:
    problems = node.request("GET", "/v1/cluster")[2]["problems"]
    return [problem["detail"] for problem in problems if problem["code"] == "operations_suspended"]
