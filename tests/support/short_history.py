"""For tests that need a full history."""


def shorten_history(node):
    """The cluster then keeps only 64 MiB. Returns the node."""
    assert node.request("PUT", "/v1/cluster/history?keep=0s")[0] == 200
    return node
