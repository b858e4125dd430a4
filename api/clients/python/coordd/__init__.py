"""Client for coordd. `coordd.Client` blocks, and `coordd.aio.Client` is its asyncio form."""

from . import aio
from ._blocking import Client, Grant, Lock, Member, Task, Term
from ._keys import Entry
from ._watch import Batch, Event
from .errors import Error, Held, Lost, Permanent, Refused, Release, Retry, Stopped, Unavailable, Unknown

__version__ = "0.6.0"
__all__ = ["Batch", "Client", "Entry", "Error", "Event", "Grant", "Held", "Lock", "Lost", "Member", "Permanent", "Refused",
           "Release", "Retry", "Stopped", "Task", "Term", "Unavailable", "Unknown", "aio"]
