"""Shows that a rate limit acts, however slowly the test runs. A busy machine alone can keep a loop below any rate."""

import contextlib
import re
import signal


@contextlib.contextmanager
def burst(node):
    """The node receives everything that the block sends at the same moment."""
    node.signal(signal.SIGSTOP)
    try:
        yield
    finally:
        node.signal(signal.SIGCONT)


def times_limited(node, limit):
    """Returns how many requests this limit has rejected or delayed."""
    return int(re.search(rf'(?m)^coordd_http_refused_total{{limit="{limit}"}} (\d+)$', node.metrics())[1])
