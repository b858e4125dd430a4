"""A witness outside the cluster, which judges the work of programs that contend for grants.

Each program appends a line to one file for each step of its work: its name and its fencing token. The kernel orders those
lines, so no clock decides whether two programs overlapped. Like a fenced resource, the witness rejects a step whose token is
lower than one that it has accepted in the same contest."""

import math
from collections.abc import Collection
from dataclasses import dataclass
from pathlib import Path

TTL_S = 15  # This is the default of the libraries and the wrappers.
IDLE_LIMIT_S = TTL_S + 7  # The margin covers an election, and the time in which a waiter notices a dead connection.


@dataclass
class Step:
    program: str
    token: int
    at: float


@dataclass
class Excuse:
    """What the manual permits during a fault."""

    losing: Collection[str] = ()  # These programs may lose their grants.
    overlapping: Collection[str] = ()  # These programs may still work after that.
    no_majority: bool = False


def contest_of(program: str) -> str:
    return program.rpartition(".")[0]


class Witness:
    def __init__(self, directory: Path) -> None:
        self.file = directory / "steps"
        self.file.touch()
        self.offset, self.outage_ends, self.in_outage = 0, -math.inf, False
        self.excuse = Excuse()
        self.latest: dict[str, Step] = {}  # the last accepted step of each contest
        self.accepted, self.rejected, self.handovers = 0, 0, 0
        self.longest_idle = 0.0, ""  # seconds and contest, since the caller last reset it

    def report(self, program: str, token: int) -> None:
        with self.file.open("a") as file:
            file.write(f"{program} {token}\n")

    def judge(self, now: float) -> None:
        """Reads the new steps, and fails if a rule is broken."""
        with self.file.open() as file:
            file.seek(self.offset)
            lines = [line for line in file.read().splitlines(keepends=True) if line.endswith("\n")]
        self.offset += sum(map(len, lines))
        for program, token in map(str.split, lines):
            self._judge_step(Step(program, int(token), now))
        if self.excuse.no_majority:
            # For one TTL from the start of an outage, a program can renew its lease and still give up. That failure costs a
            # further TTL, like any other.
            self.outage_ends = max(self.outage_ends, now if self.in_outage else now + TTL_S)
        self.in_outage = self.excuse.no_majority
        for contest, step in self.latest.items():
            idle_s = now - max(step.at, self.outage_ends)
            assert idle_s <= IDLE_LIMIT_S, f"never none: no program of {contest} has worked for {idle_s:.1f} s"
            self.longest_idle = max(self.longest_idle, (idle_s, contest))

    def _judge_step(self, step: Step) -> None:
        last = self.latest.get(contest_of(step.program), step)
        if step.token < last.token:
            assert step.program in self.excuse.overlapping, f"never two: {step} follows {last}"
            self.rejected += 1
            return
        if step.token == last.token:
            assert step.program == last.program, f"never two: {step} has the token of {last}"
        else:
            assert last.program in self.excuse.losing, f"no needless loss: {step} replaces {last}"
            self.handovers += 1
        self.latest[contest_of(step.program)] = step
        self.accepted += 1
