"""Prints lib/coord/calendar/zone_table.c: the rules of the time zones in this machine's tzdata (or TZDIR), as POSIX TZ strings.

    /usr/bin/python3 tests/support/zone_table.py | clang-format > lib/coord/calendar/zone_table.c

A zone file (RFC 8536) ends in the rule that holds after its last listed change. If the offsets from today until then differ from
that rule, they are listed after it, in the stored form of lib/coord/calendar/zone.h. A zone with too many such changes (its
clocks follow Ramadan) gets an empty rule. The result is checked against Python's zoneinfo."""

import os
import struct
import sys
import textwrap
import time
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

sys.path.insert(0, str(Path(__file__).parents[2]))
from tests.support.zone_rule import offset_at  # noqa: E402

TOP = Path(os.environ.get("TZDIR", "/usr/share/zoneinfo"))
SKIPPED = {"Factory", "localtime", "posixrules"}
LISTED_MAX, DAY = 40, 86400  # LISTED_MAX is ZONE_LISTED_MAX.


def changes_and_rule(data):
    """(time, offset) of each listed change, and the rule behind them."""
    def counts(at):
        return struct.unpack(">6l", data[at + 20:at + 44])
    isut, isstd, leap, times, types, chars = counts(0)
    second = 44 + times * 5 + types * 6 + chars + leap * 8 + isstd + isut
    isut, isstd, leap, times, types, chars = counts(second)
    at = second + 44
    when = struct.unpack(f">{times}q", data[at:at + times * 8])
    which = data[at + times * 8:at + times * 9]
    infos = at + times * 9
    offset = [struct.unpack(">l", data[infos + 6 * t:infos + 6 * t + 4])[0] for t in range(types)]
    footer = infos + types * 6 + chars + leap * 12 + isstd + isut
    return [(t, offset[w]) for t, w in zip(when, which)], data[footer:].decode().strip()


def zone_times(changes: list[tuple[int, int]], rule: str, now: int) -> str:
    """Returns the rule and the changes that it does not describe, or "" if there are too many."""
    spans = [(now, offset) for at, offset in changes if at <= now][-1:]
    for at, offset in changes:
        if at > now and (not spans or offset != spans[-1][1]):
            spans.append((at, offset))
    wrong = [number for number, ((begin, offset), (end, _)) in enumerate(zip(spans, spans[1:]))
             if any(offset_at(rule, at) != offset for at in [*range(begin, end, 7 * DAY), end - 1])]
    if not wrong:
        return rule
    listed = spans[1:wrong[-1] + 2]
    return "" if len(listed) > LISTED_MAX else f"{rule} {spans[0][1]}" + "".join(f",{at}={offset}" for at, offset in listed)


def check(path: Path, times: str, now: int) -> None:
    """Compares the offsets of the next three years with those of zoneinfo."""
    rule, _, listed = times.partition(" ")
    first, *rest = listed.split(",")
    changes = [(now, first), *(item.split("=") for item in rest)]
    with path.open("rb") as file:
        zone = ZoneInfo.from_file(file)
    for at in range(now, now + 3 * 366 * DAY, 7 * DAY):
        passed = [offset for begin, offset in changes if int(begin) <= at]
        offset = int(passed[-1]) if len(passed) < len(changes) else offset_at(rule, at)
        assert offset == datetime.fromtimestamp(at, zone).utcoffset().total_seconds(), (path, at)


def main():
    now, names_of, times_of = int(time.time()), {}, {}
    for path in sorted(TOP.rglob("*")):
        name = str(path.relative_to(TOP))
        if not path.is_file() or name.startswith(("posix/", "right/")) or name in SKIPPED:
            continue
        data = path.read_bytes()
        if data[:4] != b"TZif":
            continue
        changes, rule = changes_and_rule(data)
        if data not in times_of:
            times_of[data] = zone_times(changes, rule, now)
            if times_of[data]:
                check(path, times_of[data], now)
        names_of.setdefault(times_of[data], []).append(name)
    names_of["UTC0"].sort(key=lambda name: name != "UTC")
    version = (TOP / "tzdata.zi").read_text(encoding="utf-8").split("\n", 1)[0].split()[-1]
    print(f"/* Made by tests/support/zone_table.py from tzdata {version}: do not edit.\n *\n"
          " * The names of time zones, by the offsets that they have from the day of generation on. */\n"
          '#include "coord/calendar/zone.h"\n\n'
          f'const char zone_table_version[] = "{version}";\n\nconst struct zone_table_row zone_table[] = {{')
    for rule, names in sorted(names_of.items()):
        lines = textwrap.wrap(" ".join(names), 96, break_on_hyphens=False)
        print(f'    {{"{rule}",\n     " ' + ' "\n     "'.join(lines) + ' "},')
    print("    {NULL, NULL},\n};")


main()
