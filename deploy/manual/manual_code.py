"""Highlights the code blocks in the output of cmark-gfm with Pygments. manual.css has the colours."""

# mypy: disable-error-code="import"

import functools
import html
import itertools
import re

from pygments.lexer import Lexer
from pygments.lexers import get_lexer_by_name
from pygments.token import Comment, Keyword, Name, Number, Operator, String
from pygments.util import ClassNotFound

BLOCK = re.compile(r'(?<=<pre>)(<code class="language-([^"]+)">)([^<]*)')
# Pygments' own formatter also wraps each space and bracket in an element, which would enlarge the program.
STYLES = {Comment: "comment", Keyword: "keyword", Operator.Word: "keyword", Name.Tag: "keyword", String: "string",
          Number: "value", Name.Variable: "value", Name.Decorator: "value"}


@functools.cache
def lexer_of(language: str) -> Lexer:
    try:
        return get_lexer_by_name(language, stripnl=False, ensurenl=False)
    except ClassNotFound:
        return lexer_of("text")


@functools.cache
def style_of(kind: tuple[str, ...]) -> str:
    return next((style for parent, style in STYLES.items() if kind in parent), "")


def highlight_block(block: re.Match[str]) -> str:
    parts = [block[1]]
    tokens = lexer_of(block[2]).get_tokens(html.unescape(block[3]))
    for style, run in itertools.groupby(tokens, lambda token: style_of(token[0])):
        text = html.escape("".join(text for _, text in run))
        parts.append(f'<span class="{style}">{text}</span>' if style else text)
    return "".join(parts)


def highlight(markup: str) -> str:
    return BLOCK.sub(highlight_block, markup)
