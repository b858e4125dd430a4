"""Ties requests to one cluster, because a different cluster repeats its tokens, IDs and revisions."""

from collections.abc import Iterable

OTHER_CLUSTER = "other_cluster"


class Pin:
    """It takes the cluster of its first successful request."""

    __slots__ = ("cluster",)

    def __init__(self, cluster: str = "") -> None:
        self.cluster = cluster

    def learn(self, cluster: str) -> None:
        self.cluster = self.cluster or cluster

    def header(self) -> str:
        return self.cluster and f"Coord-Cluster: {self.cluster}\r\n"


def joint(pins: Iterable[Pin | None]) -> Pin:
    """Returns the pin of a request that combines others. If they differ, every cluster rejects it."""
    return Pin(",".join({each.cluster for each in pins if each and each.cluster}))
