"""Prints tests of a build as input for ctest, so that one queue can hold the tests of several builds.

    python3 -m tests.runner.schedule SLOTS_PER_CORE BUILD [CTEST_OPTION]...

Long tests start first, and each test takes slots in proportion to the share of a core that it has been measured to use.
"""

import math
import re
import sys

from tests.runner import costs
from tests.runner.catalog import Test, configured

# Measured shares come from a full queue, in which a test gets less than it could use. A test that waits also has bursts.
LEAST_SHARE = {"compute": 1.0, "nodes": 0.25, "timing": 0.5}
UNMEASURED = costs.Cost(1, 0.5)
# These timing tests exhaust the machine or a runtime on purpose, or depend on the speed of a node under load.
EXCLUSIVE = re.compile(r"cluster\.(fleet|largest|oversized)|etcd\.(large_ranges|overload|watch_large)"
                       r"|clients\.(applications|many_waits|packet_loss|python_runtime)")
TIMING_HEADROOM = 2  # The other timing tests together use only half of the machine.


def cores_for(test: Test, cost: costs.Cost) -> float:
    (kind,) = test.labels & LEAST_SHARE.keys()
    share = cost.cpu_seconds / cost.seconds * (TIMING_HEADROOM if kind == "timing" else 1)
    return max(LEAST_SHARE[kind], share if share < 1 else round(share))  # A test with 1.1 cores must not leave 0.9 unused.


def quoted(value: object) -> str:
    return f"[==[{';'.join(value) if isinstance(value, list) else value}]==]"


def main(slots_per_core: str, build: str, *options: str) -> None:
    tests, measured = configured(build, *options), costs.read()
    if not tests:
        sys.exit(f"no test of {build} matches {' '.join(options)}")
    for test in tests:
        name = f"{build.removeprefix('build-')}/{test.name}" if build.endswith("san") else test.name
        cost = measured.get(name, UNMEASURED)
        properties = test.properties | {
            "COST": cost.cpu_seconds if "compute" in test.labels else cost.seconds,
            "PROCESSORS": math.ceil(int(slots_per_core) * cores_for(test, cost)),
            "RUN_SERIAL": "timing" in test.labels and (name not in measured or bool(EXCLUSIVE.match(name)))}
        command = test.command or ["sh", "-c", "echo The program of this test has not been built.; exit 1"]
        print(f"add_test({' '.join(map(quoted, [name, *costs.MEASURE, *command]))})")
        pairs = " ".join(f"{key} {quoted(value)}" for key, value in properties.items())
        print(f"set_tests_properties({quoted(name)} PROPERTIES {pairs})")


if __name__ == "__main__":
    main(*sys.argv[1:])
