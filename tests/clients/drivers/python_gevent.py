"""The conformance driver of coordd.Client under gevent. Each command runs in a greenlet."""

import runpy
import sys

from gevent import fileobject, monkey

monkey.patch_all()
sys.stdin = fileobject.FileObject(0, "r", encoding="utf-8")
runpy.run_module("python_blocking")
