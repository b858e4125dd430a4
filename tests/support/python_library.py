"""Imports the Python client library from the checkout."""

import importlib
import sys

from tests.clients.drivers.register_python import LIBRARY

sys.path.insert(0, str(LIBRARY))
coordd = importlib.import_module("coordd")
