"""The Markdown form of the manual: the names of its files, the links between them, and llms.txt."""

import posixpath
import re
from collections.abc import Collection

# A folder of the source tree -> its place in the manual
FOLDERS = {"api/guide/": "", "api/clients/": "libraries/", "deploy/": "install/", "tests/bench/": "benchmarks/"}
SECTIONS = {"": "Guide", "libraries": "Client libraries", "install": "Installation", "reference": "Reference",
            "benchmarks": "Benchmarks"}

# Code is matched too, so that an expression such as list[i](x) is not taken for a link.
CODE_OR_LINK = re.compile(r"(?ms)^ *(?P<fence>```+).*?^ *(?P=fence) *$|(?P<ticks>`+).+?(?P=ticks)"
                          r"|(?P<image>!?)\[(?P<text>(?:`[^`]*`|[^][`])*)\]\((?P<target>[^)\s]+)\)")


def name_of(source: str) -> str:
    return next(place + source.removeprefix(folder) for folder, place in FOLDERS.items() if source.startswith(folder))


def section_of(name: str) -> str:
    return SECTIONS[posixpath.dirname(name).partition("/")[0]]


def relative(name: str, page: str) -> str:
    return posixpath.relpath(f"/{name}", posixpath.dirname(f"/{page}"))


def relink(text: str, source: str, sources: Collection[str]) -> str:
    """Points the links to the manual's files. A link to any other file becomes its text and that file's path."""
    def replace(link: re.Match[str]) -> str:
        if not link["target"] or re.match(r"#|\w+:", link["target"]):
            return link[0]
        path, mark, anchor = link["target"].partition("#")
        path = posixpath.normpath(posixpath.join(posixpath.dirname(source), path))
        for target in path, f"{path}/README.md":
            if target in sources:
                return f"{link['image']}[{link['text']}]({relative(name_of(target), name_of(source))}{mark}{anchor})"
        return f"{link['text']} (`{path}` in the source tree)"

    return CODE_OR_LINK.sub(replace, text)


def title_of(text: str) -> str:
    return text.partition("\n")[0].lstrip("# ")


def first_sentence(text: str) -> str:
    """Links become plain text, because they are relative to their page."""
    paragraph = next((part for part in re.split(r"\n\n+", text) if not part.startswith(("#", "<"))), "")
    plain = CODE_OR_LINK.sub(lambda link: link["text"] or link[0], " ".join(paragraph.split()))
    sentence = re.match(r"(`[^`]*`|[^`])*?[.?!](?= )", plain)
    return sentence[0] if sentence else plain


def agent_index(pages: dict[str, str], version: str) -> str:
    lines = ["# coordd\n",
             "> coordd is a replicated coordination service with locks, leases, elections, task queues and keys over HTTP.\n",
             f"This is the manual of version {version}, which this node runs. "
             "The [OpenAPI specification](v1/openapi.json) describes every operation."]
    for section in SECTIONS.values():
        lines.append(f"\n## {section}\n")
        lines += [f"- [{title_of(text)}](guide/{name}): {first_sentence(text)}"
                  for name, text in pages.items() if section_of(name) == section]
    return "\n".join(lines) + "\n"
