"""What differs under uWSGI.

By default, its master keeps the interpreter lock after it has loaded the application. If a thread then requests that lock, each
worker that is forked later waits forever for that thread to take it. The library's threads must therefore stay asleep there."""

import os
import sys

KEPT_IN_MASTER = ("uWSGI's master runs no threads, and its new workers hang if it still holds a grant after loading the "
                  "application; release %r before that, or use --enable-threads or --lazy-apps")


def in_threadless_master() -> bool:
    server = sys.modules.get("uwsgi")
    return bool(server and hasattr(server, "masterpid") and not getattr(server, "has_threads", False)
                and server.masterpid() == os.getpid())


def interpreter() -> str:
    """`sys.executable` is uWSGI itself, so this prefers the interpreter that belongs to the same installation."""
    installed = os.path.join(sys.base_exec_prefix, "bin", f"python{sys.version_info[0]}.{sys.version_info[1]}")
    return installed if "uwsgi" in sys.modules and os.access(installed, os.X_OK) else sys.executable or ""
