"""Checks the relative links of Markdown files, including their anchors."""

import functools
import re
from collections import Counter
from pathlib import Path
from urllib.parse import unquote

FENCED = re.compile(r"(?ms)^ *(```+).*?^ *\1 *$")
CODE_SPAN = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"""\]\(([^)\s]+)(?: "[^"]*")?\)|^\[[^]]+\]: (\S+)$|<(?:a|img) [^>]*?(?:href|src)="([^"]+)\"""")


def prose(path):
    """Returns the text without its code blocks, with the line numbers intact."""
    return FENCED.sub(lambda block: "\n" * block[0].count("\n"), path.read_text("utf-8"))


def anchors(path):
    """Returns the explicit anchors, and those that GitHub derives from the headings."""
    text = prose(path)
    slugs = Counter(re.sub(r"\]\(.*?\)|[^\w -]", "", heading.lower()).replace(" ", "-")
                    for heading in re.findall(r"(?m)^#+ +(.+?) *$", text))
    return {f"{slug}-{n}" if n else slug for slug, count in slugs.items() for n in range(count)} | set(
        re.findall(r'<a (?:id|name)="([^"]+)"', text))


def broken_links(top, names):
    anchors_of = functools.cache(anchors)
    for name in names:
        page = Path(top) / name
        for number, line in enumerate(prose(page).splitlines(), 1):
            for link in map("".join, LINK.findall(CODE_SPAN.sub("", line))):
                if re.match(r"[a-z]+:|//", link):
                    continue
                path, _, anchor = unquote(link).partition("#")
                target = (page.parent / path if path else page).resolve()
                if path.startswith("/") or not target.exists():
                    yield f"{name}:{number}: the target of {link} does not exist"
                elif anchor and target.suffix == ".md" and anchor not in anchors_of(target):
                    yield f"{name}:{number}: the heading of {link} does not exist"
