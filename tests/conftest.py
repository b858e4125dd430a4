"""Adds the command line, the exit status and the end of the log of each node to the report of a failed test.

A report covers the nodes that the test started, directly or through its fixtures, and the nodes of the module and session
fixtures that exist at the time. A process takes part by adding itself to `tests.support.node.launched`.
"""

import pytest

pytest.register_assert_rewrite("tests.support")

from tests.support import rejections  # noqa: E402
from tests.support.node import launched  # noqa: E402

fixture_nodes = {}  # the nodes that each module or session fixture started, until that fixture is torn down


@pytest.hookimpl(hookwrapper=True)
def pytest_fixture_setup(fixturedef):
    before = len(launched)
    yield
    if fixturedef.scope != "function":
        fixture_nodes[fixturedef] = launched[before:]


def pytest_fixture_post_finalizer(fixturedef):
    # The teardown of the fixture may have failed, so its nodes stay in the reports of the current test.
    launched.extend(fixture_nodes.pop(fixturedef, []))


def pytest_itemcollected(item):
    """tiers.cmake finds markers in the text of a file. A case that got its marker in another way would run in no tier."""
    for marker in ("timing", "campaign"):
        if item.get_closest_marker(marker) and f"mark.{marker}" not in item.path.read_text(encoding="utf-8"):
            raise pytest.UsageError(f"{item.nodeid}: write pytest.mark.{marker} in the file of the test")


def pytest_runtest_logstart():
    launched.clear()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    rejections.expected = {code for marker in item.iter_markers("expects") for code in marker.args}


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    report = (yield).get_result()
    if rejections.unexpected and report.passed:
        report.outcome, report.longrepr = "failed", rejections.unexpected[0]
    rejections.unexpected.clear()
    if report.failed:
        shared = [node for nodes in fixture_nodes.values() for node in nodes]
        report.sections.extend(node.failure_report() for node in dict.fromkeys(shared + launched))
