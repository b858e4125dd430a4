"""The manual's recipe for testing countdowns."""

import re
import subprocess
import sys

from tests.clients.driver import environment
from tests.clients.drivers.register_python import LIBRARY
from tests.support import celery_workers
from tests.support.cluster import free_ports
from tests.support.node import binary


def test_the_recipe_passes_twice_in_one_process(tmp_path):
    recipe = re.search(r"(?ms)^## Testing.*?^```py\n(.*?)^```$", (LIBRARY / "celery.md").read_text())[1]
    recipe = recipe.replace("localhost:7400", f"127.0.0.1:{free_ports(1)[0]}")  # The fixture must redirect the clients.
    (tmp_path / "test_shop.py").write_text(f"import coordd.celery\n{recipe}\ntest_again = test_a_reminder_is_retried\n")
    path = LIBRARY, *celery_workers.older_packages(), *celery_workers.install().glob("lib/*/site-packages")
    variables = environment(COORD_BINARY=binary(), PYTHONPATH=":".join(map(str, path)), PYTEST_ADDOPTS="",
                            PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    done = subprocess.run([sys.executable, "-B", "-m", "pytest", "-p", "coordd._pytest_plugin"], cwd=tmp_path, env=variables,
                          capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0 and "2 passed" in done.stdout, done.stdout + done.stderr
