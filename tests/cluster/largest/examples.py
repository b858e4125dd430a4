"""Runs the scenarios of the reference with the largest requests, which covers every operation.

Many copies of a scenario run in lockstep, each on its own objects. Wherever the scenario shows an operation, the first copy
sends its request alone, and then the others send theirs as a burst. Every request must succeed in the end.
"""

import contextlib
import threading
from unittest.mock import MagicMock

from tests.cluster.largest.calls import native
from tests.cluster.largest.enlarge import enlarge
from tests.cluster.largest.trial import BURST, PATIENCE_S, in_thread
from tests.reference import example_scenarios
from tests.support.node import until

# A cluster has only one import of znodes, so state_lists.py covers their operations instead.
SCENARIOS = (*(each for each in example_scenarios.ON_ONE_NODE if each is not example_scenarios.znodes),
             example_scenarios.membership)
COPIES = 128
# These scenarios send megabytes in each copy. The cases with a large state have longer bursts of their large requests.
FEWER_COPIES = {"keys": 24, "queues": 24, "access": 24, "leases": 48, "groups": 48, "membership": 1}


def run(scenario, api, cluster):
    scenario(api, cluster) if scenario is example_scenarios.membership else scenario(api)


def operations_of(scenario):
    api = MagicMock()
    run(scenario, api, MagicMock())
    return {call.kwargs.get("as_operation", call.args[0]) for call in api.show.call_args_list}


class Lockstep:
    def __init__(self, trial, count):
        self.trial, self.requests, self.responses = trial, [None] * count, []
        self.barrier = threading.Barrier(count, self.measure)

    def measure(self):
        trial, (first, *others) = self.trial, self.requests
        self.responses = [trial.alone(first)]
        if others:
            with trial.step(first.name, f"burst of {len(others)}"):
                self.responses += trial.together(trial.succeed, others)
        else:  # A cluster has only one membership, so the repetitions find that the change has been made.
            trial.burst([first] * BURST, also=lambda response: response.status in (404, 409))

    def exchange(self, number, request):
        self.requests[number] = request
        self.barrier.wait()
        return self.responses[number]


class Copy:
    """Has the methods of the recorder for which the scenarios are written."""

    def __init__(self, trial, lockstep, number):
        self.trial, self.lockstep, self.number = trial, lockstep, number

    def request(self, operation, arguments, name=None):
        large = enlarge(self.trial.specification, operation, arguments, f"{self.number:03}")
        return self.trial.repeatable(operation, native(self.trial.specification, operation, large, name))

    def call(self, operation, /, **arguments):
        return self.trial.succeed(self.request(operation, arguments)).json()

    def show(self, operation, /, as_operation=None, **arguments):
        if (as_operation or operation) not in self.trial.selected:
            return self.call(operation, **arguments)
        return self.lockstep.exchange(self.number, self.request(operation, arguments, as_operation)).json()

    def until(self, operation, condition, /, **arguments):
        def attempt():
            result = self.trial.persist(self.request(operation, arguments)).json()
            return result if condition(result) else None

        return until(attempt, f"{operation} shows the expected state", PATIENCE_S, 0.2)

    @contextlib.contextmanager
    def waiting(self, operation, /, **arguments):
        waiter = in_thread(self.call, operation, **arguments)
        yield
        waiter.result()


def run_copies(scenario, trial, most=COPIES):
    count = min(most, FEWER_COPIES.get(scenario.__name__, COPIES))
    lockstep = Lockstep(trial, count)

    def run_copy(number):
        try:
            run(scenario, Copy(trial, lockstep, number), trial.cluster)
        except threading.BrokenBarrierError:
            pass  # Another copy has failed, and reports why.
        except BaseException:
            lockstep.barrier.abort()
            raise

    if scenario is example_scenarios.membership:
        trial.cluster.make_leader("n1")  # The scenario would otherwise do this between two steps.
        trial.find_leader()
        trial.holders.report()
    for copy in [in_thread(run_copy, number) for number in range(count)]:
        copy.result()
