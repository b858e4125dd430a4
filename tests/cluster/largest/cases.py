"""The list of cases. A case is a function that receives a Trial on a new cluster."""

import functools
from collections import namedtuple

from tests.cluster.largest import examples
from tests.cluster.largest.trial import MEMORY

Case = namedtuple("Case", "name run operations")
LARGE_STATES = []
HOUR = "1h"
CROWD = 10000  # the number of objects where there is no limit


def example_cases(copies=examples.COPIES):
    return [Case(f"example_{scenario.__name__}", functools.partial(examples.run_copies, scenario, most=copies),
                 examples.operations_of(scenario)) for scenario in examples.SCENARIOS]


def case(operations):
    """Adds a case with a large state. `operations` names what it measures, separated by spaces."""
    def add(function):
        LARGE_STATES.append(Case(function.__name__, function, set(operations.split())))
        return function

    return add


def too_many_for_memory(size):
    """Returns a number of objects of this size that a node cannot hold in memory together."""
    return MEMORY // size + 1
