"""Stores results in BUILD/figures.json, and writes them into the benchmark page between two marker comments."""

import json
import os
import re
import subprocess
import time
from pathlib import Path

README = Path(__file__).resolve().parents[1] / "README.md"
SCALING = README.with_name("scaling.md")
DEPLOYMENTS = README.with_name("deployments.md")


def commit():
    git = subprocess.run(["git", "rev-parse", "--short", "HEAD"], cwd=README.parent, capture_output=True, text=True, check=False)
    return git.stdout.strip() or "unknown"


def where(version, *others):
    """Returns the sentences that give the date, the machine and the versions of a measurement."""
    model = re.search(r"model name\s*: (.*)", Path("/proc/cpuinfo").read_text(encoding="utf-8"))
    machine = f"{os.cpu_count()} cores ({model[1] if model else os.uname().machine}) and Linux {os.uname().release}"
    return (f"Measured on {time.strftime('%Y-%m-%d', time.gmtime())} with coordd {version}, on {machine}."
            + (f"\nThe other systems were {', '.join(others)}." if others else ""))


def keep(build, part, found):
    """Adds the results to the earlier ones of this part and returns them all. It discards results of other commits."""
    file = Path(build) / "figures.json"
    kept = json.loads(file.read_text(encoding="utf-8")) if file.is_file() else {}
    if kept.get("commit") != commit():
        kept = {"commit": commit()}
    kept.setdefault(part, {}).update(found)
    file.write_text(json.dumps(kept, indent=1), encoding="utf-8")
    return kept[part]


def write(part, text, page=README):
    """Replaces the text between <!-- part --> and <!-- end of part -->."""
    old = page.read_text(encoding="utf-8")
    new, count = re.subn(f"(<!-- {part} -->\n).*?(<!-- end of {part} -->)", lambda found: f"{found[1]}\n{text}\n{found[2]}", old,
                         flags=re.S)
    assert count == 1, f"{page} has no markers for {part}"
    page.write_text(new, encoding="utf-8")


def number(value, digits=3):
    """Rounds to that number of significant digits."""
    rounded = float(f"{value:.{digits}g}")
    return f"{rounded:,.0f}" if rounded >= 10 ** (digits - 1) else f"{rounded:g}"


def table(head, rows):
    return "".join("| " + " | ".join(cells) + " |\n" for cells in [head, ["---"] * len(head), *rows])


STYLE = """text { font: 13px sans-serif; fill: #1f2328 } .head { font-weight: bold }
.own { fill: #2f6fd0 } .other { fill: #9aa4b0 }
@media (prefers-color-scheme: dark) { text { fill: #e6edf3 } .own { fill: #4f8ff0 } .other { fill: #6b7683 } }"""


def picture(file, groups):
    """Draws bar charts, one below the other. groups is [(title, [(name, value, whether it is coordd)])]."""
    width, high, bar = 440, 36 + 22 * max(len(bars) for _, bars in groups), 280
    height = high * len(groups)
    lines = [f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
             f"<style>{STYLE}</style>"]
    for index, (title, bars) in enumerate(groups):
        y = index * high + 16
        lines.append(f'<text class="head" x="0" y="{y}">{title}</text>')
        most = max(value for _, value, _ in bars)
        for line, (name, value, own) in enumerate(bars, 1):
            size = max(1, round(bar * value / most))
            at, kind = y + 22 * line, "own" if own else "other"
            lines.append(f'<text x="82" y="{at}" text-anchor="end">{name}</text>'
                         f'<rect class="{kind}" x="90" y="{at - 12}" width="{size}" height="15"/>'
                         f'<text x="{96 + size}" y="{at}">{number(value)}</text>')
    file.write_text("\n".join([*lines, "</svg>"]) + "\n", encoding="utf-8")
