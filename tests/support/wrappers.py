"""Shared parts of the tests of commands that supervise a program."""


UNTIL_GO = "echo $$ >>pids; until [ -e go ]; do sleep 0.05; done"


def enqueue(node, **fields):
    return "/v1/queues/jobs/tasks/" + node.request("POST", "/v1/queues/jobs/tasks", {"payload": 1} | fields)[2]["id"]


def get(node, path):
    return node.request("GET", path)[2]
