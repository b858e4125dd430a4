"""Creates ascending idempotency keys, which nodes store more cheaply than random ones."""

import base64
import itertools
import os
import time

from . import _forks as forks

_source = (0, 0, "", itertools.count())


def new_key() -> str:
    """The random part changes every second, so that processes that were restored from one snapshot do not share it."""
    global _source
    second, generation, prefix, counter = _source
    if second != int(time.time()) or generation != forks.generation():
        second = int(time.time())
        prefix, counter = f"{second:x}{base64.urlsafe_b64encode(os.urandom(9)).decode()}", itertools.count(0x100000)
        _source = second, forks.generation(), prefix, counter
    return f"{prefix}{next(counter):x}"
