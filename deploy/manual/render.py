"""Writes the manual as static files into OUTPUT/site, and as the files that a node serves into OUTPUT/packed."""

import argparse
import zlib
from pathlib import Path
from string import Template

import manual_html
import manual_markdown

HERE = Path(__file__).resolve().parent
CONSOLE = HERE.parents[1] / "api" / "console"


def stylesheet() -> str:
    """The first rule of the console's stylesheet defines its colours and fonts."""
    console = (CONSOLE / "style.css").read_text("utf-8")
    return console[console.index(":root {"):console.index("}")] + "}\n\n" + (HERE / "manual.css").read_text("utf-8")


def web_files(pages: dict[str, str], cmark: str, version: str) -> dict[str, str]:
    template = Template((HERE / "page.html").read_text("utf-8"))
    articles = {name: manual_html.article(cmark, text) for name, text in pages.items()}
    return {manual_html.html_name(name): manual_html.page(template, articles, name, version) for name in pages} | {
        "search-index.js": manual_html.search_index(articles), "manual.css": stylesheet(),
        "manual.js": (HERE / "manual.js").read_text("utf-8"), "icon.svg": (CONSOLE / "icon.svg").read_text("utf-8")}


def packed(data: bytes) -> bytes:
    """api/http/manual.c reads this format."""
    return len(data).to_bytes(4, "little") + zlib.compress(data)


def write(path: Path, data: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(data)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cmark", help="the program cmark-gfm")
    parser.add_argument("version")
    parser.add_argument("output", type=Path)
    parser.add_argument("sources", nargs="+", help="pages and other files, relative to the top of the source tree")
    options = parser.parse_args()
    pages, files = {}, {}
    for source in options.sources:
        name = manual_markdown.name_of(source)
        if source.endswith(".md"):
            pages[name] = manual_markdown.relink(Path(source).read_text("utf-8"), source, options.sources)
            if not pages[name].startswith("# "):
                parser.exit(1, f"{source}: a page of the manual must start with its title, such as '# Locks'\n")
        else:
            files[name] = Path(source).read_bytes()
    files |= {name: text.encode() for name, text in (pages | web_files(pages, options.cmark, options.version)).items()}
    for name, data in files.items():
        write(options.output / "site" / name, data)
        write(options.output / "packed" / "guide" / name, packed(data))
    write(options.output / "packed" / "llms.txt", packed(manual_markdown.agent_index(pages, options.version).encode()))


if __name__ == "__main__":
    main()
