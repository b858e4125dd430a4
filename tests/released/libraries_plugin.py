"""The pytest plugin that libraries.py loads into the tests of a release. Here, `tests` is the package of that release."""

import os
from pathlib import Path

import pytest

from tests.clients.drivers import register_typescript


def pytest_configure():
    """Only today's tests know how to build today's TypeScript package."""
    register_typescript.package = lambda: Path(os.environ["TEST_TYPESCRIPT"])


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    lines = [line.split(maxsplit=2) for line in Path(__file__).with_name("corrected.txt").read_text().splitlines()]
    for _, name, _reason in (words for words in lines if words[:1] == [os.environ["TEST_RELEASE"]]):
        corrected = [item for item in items if name == f"{item.path.name}::{item.name}"]
        if not corrected:
            raise pytest.UsageError(f"corrected.txt lists {name}, which the release does not have")
        items.remove(corrected[0])
        config.hook.pytest_deselected(items=corrected)
