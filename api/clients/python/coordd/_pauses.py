"""The pauses before a retry. Each `draw` is a random number from 0 to 1. tests/clients/retry_vectors.txt checks them."""

ESTABLISHED = 1.0  # A wait or stream that fails after this time has probably failed for the node's other clients, too.


def backoff(failures: int, nodes: int, draw: float) -> float:
    """The pause is short until every node has been tried, and then grows to at most one second."""
    return (1 + draw) / 2 * min(0.01 * 4.0 ** min(failures // nodes, 4), 1.0)


def stagger(lasted: float, left: float, draw: float) -> float:
    """Returns an additional pause for a wait or stream that was established when it failed.

    All clients of a node lose theirs together, and the pause lets their renewals reach the next node first."""
    return max(0, min(0.1 + 0.4 * draw, left / 4)) if lasted >= ESTABLISHED else 0


def search(nodes: int, left: float, draw: float) -> float:
    """Returns the pause of an established wait after duplicate_in_flight.

    If a proxy drops Coord-Attempt, all waiters of a dead node repeat their requests until its session has ended.
    Each attempt is a write."""
    return min(3 * (1 + draw) / max(nodes, 3), left / 4)
