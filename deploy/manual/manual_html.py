"""The HTML form of the manual: its pages, their navigation, and the search index.

The regular expressions here read only the output of cmark-gfm, which escapes all text and omits raw HTML.
"""

import html
import itertools
import json
import posixpath
import re
import subprocess
from collections import Counter
from string import Template

from manual_code import highlight
from manual_markdown import relative, section_of

HEADING = re.compile(r'<h([1-6]) id="([^"]*)">(.*?)</h\1>')


def html_name(name: str) -> str:
    return re.sub(r"(^|/)README$", r"\1index", name.removesuffix(".md")) + ".html"


def text_of(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<[^>]*>", "", markup)).split())


def label_cells(table: re.Match[str]) -> str:
    """On a phone, a table of sentences becomes a list, in which each cell shows the heading of its column."""
    if 'class="prose"' not in table[0]:
        return table[0]
    labels = itertools.cycle(re.findall(r"<th\b.*", table[0]))
    return re.sub(r"<td\b", lambda _: f'<td data-label="{html.escape(text_of(next(labels)))}"', table[0])


def article(cmark: str, markdown: str) -> str:
    seen: Counter[str] = Counter()

    def add_anchor(heading: re.Match[str]) -> str:
        """The anchors are those of GitHub, so that one link works in both places."""
        level, slug = heading[1], re.sub(r"[^\w -]", "", text_of(heading[2]).lower()).replace(" ", "-")
        anchor = f"{slug}-{seen[slug]}" if seen[slug] else slug
        seen[slug] += 1
        content = heading[2] if "<a " in heading[2] else f'<a href="#{anchor}">{heading[2]}</a>'
        return f'<h{level} id="{anchor}">{content}</h{level}>'

    markup = subprocess.check_output([cmark, "--extension", "table"], input=markdown, encoding="utf-8")
    markup = re.sub(r"<h([1-6])>(.*?)</h\1>", add_anchor, markup.replace("<!-- raw HTML omitted -->", ""))
    markup = re.sub(r'<a href="([^":#]+\.md)(?=["#])', lambda link: f'<a href="{html_name(link[1])}', markup)
    markup = re.sub(r"<td>(?=(.*))", lambda cell: '<td class="prose">' if len(text_of(cell[1])) > 40 else cell[0], markup)
    markup = re.sub(r"(?s)<table>.*?</table>", label_cells, highlight(markup))
    return re.sub(r"<(pre|table)>", r'<\1 tabindex="0">', markup)  # They scroll sideways, also with the keyboard.


def sections(markup: str) -> list[tuple[str, str, str, str]]:
    """Returns the level, the anchor and the text of each heading, and the markup that follows it."""
    parts = HEADING.split(markup)
    return list(zip(parts[1::4], parts[2::4], map(text_of, parts[3::4]), parts[4::4]))


def navigation(index: str, name: str) -> str:
    """Lists the links of the manual's first page under its headings."""
    lines = []
    for _, _, heading, markup in sections(index)[1:]:
        lines.append(f"<h2>{html.escape(heading)}</h2>")
        for target, label in re.findall(r'(?s)<a href="([^":#]+)">(.*?)</a>', markup):
            current = ' aria-current="page"' if target == html_name(name) else ""
            lines.append(f'<a href="{relative(target, name)}"{current}>{label[0].upper()}{label[1:]}</a>')
    return "\n".join(lines)


def page(template: Template, articles: dict[str, str], name: str, version: str) -> str:
    headings = sections(articles[name])
    outline = [f'<a href="#{anchor}">{html.escape(text)}</a>' for level, anchor, text, _ in headings if level == "2"]
    return template.substitute(
        title=html.escape(headings[0][2]), version=version, root="../" * name.count("/"), markdown=posixpath.basename(name),
        navigation=navigation(articles["README.md"], name), outline="\n".join(outline), article=articles[name])


def search_index(articles: dict[str, str]) -> str:
    """The index is a script, because a page that was opened from a file may not fetch other files."""
    entries = []
    for name, markup in articles.items():
        parts = sections(markup)
        entries += [{"url": f"{html_name(name)}#{anchor}", "part": section_of(name), "page": parts[0][2], "heading": heading,
                     "text": text_of(body)} for _, anchor, heading, body in parts]
    return f"window.manualSections = {json.dumps(entries, separators=(',', ':'))};\n"
