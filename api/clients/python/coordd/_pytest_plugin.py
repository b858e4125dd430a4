"""The pytest plugin. Installing the package registers it."""

from collections.abc import Iterator

import pytest

from .testing import Node


def pytest_configure(config: pytest.Config) -> None:
    config.addinivalue_line("markers", "coordd_time(time): start the clock of the fixture coordd_node at this time")


@pytest.fixture
def coordd_node(request: pytest.FixtureRequest) -> Iterator[Node]:
    """A new, empty coordd node. Every coordd client in this process uses it during the test."""
    marker = request.node.get_closest_marker("coordd_time")
    times = [*marker.args, *marker.kwargs.values()] if marker else [None]
    if len(times) != 1:
        raise TypeError('the marker coordd_time needs one time, as in coordd_time("2030-01-04T17:00:00Z")')
    with Node(time=times[0]) as node:
        yield node
