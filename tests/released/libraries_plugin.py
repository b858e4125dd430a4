"""The pytest plugin that libraries.py loads into the tests of a release. Here, `tests` is the package of that release."""

import os
from pathlib import Path

from tests.clients.drivers import register_typescript


def pytest_configure():
    """Only today's tests know how to build today's TypeScript package."""
    register_typescript.package = lambda: Path(os.environ["TEST_TYPESCRIPT"])
