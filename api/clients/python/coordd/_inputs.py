"""Fetches the results of dependencies that did not fit into a claim. This module does no I/O."""

from ._grants import Tenure
from ._many import call_many
from ._retry import Flow, Nodes
from ._wire import Json
from .errors import Error, Refused


def omitted(tenure: Tenure) -> list[Json]:
    return [each for each in tenure.data.get("inputs") or () if each.get("result_omitted")]


def fetch(nodes: Nodes, tenure: Tenure) -> Flow[None]:
    """Completes the inputs of the claim, or raises an error."""
    inputs = omitted(tenure)
    reads = [{"queue": each["queue"], "id": each["id"]} for each in inputs]
    for each, task in zip(inputs, (yield from call_many(nodes, "queue.get_task", reads, tenure.pin))):
        if isinstance(task, Refused):
            raise Error(f"cannot fetch the result of the dependency {each['queue']}/{each['id']}: {task}")
        each.update(result=task["result"], result_omitted=False, result_truncated=task["result_truncated"])
