"""Generates settings.md and commands.md from the program's help texts."""

import os
import re
import subprocess

from tests.reference.markup import described, escaped, page, paragraph, table
from tests.reference.subjects import SETTINGS, by_subject
from tests.support.node import binary

SETTING = re.compile(r"(?m)^  --(\S+) (.+)\n((?:      .*\n)*)")
FACTS = re.compile(r"(?P<about>.*)\(default: (?P<default>.+?)(?:; range: (?P<range>.+?))?; variable: (?P<variable>\w+)"
                   r"(?:; SIGHUP: (?P<reload>.+))?\)")


def help_text(*command):
    environment = {name: value for name, value in os.environ.items() if not name.startswith("COORD")}
    return subprocess.run([binary(), *command, "--help"], env=environment, stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, check=True).stdout


def with_code(text):
    return re.sub(r"(?<![\w`-])--[a-z][a-z-]*[a-z]", r"`\g<0>`", escaped(text))


def setting(name, values, text):
    facts = FACTS.fullmatch(" ".join(text.split()))
    assert facts, f"the help of --{name} does not end with its default and its variable"
    lines = [f"- Values: `{values}`" + (f", {facts['range']}" if facts["range"] else ""),
             f"- Default: {with_code(facts['default'])}", f"- Variable: `{facts['variable']}`"]
    if facts["reload"]:
        lines.append(f"- Reloadable: SIGHUP {facts['reload']}")
    return [f"### `--{name}`", paragraph(with_code(described(facts["about"], f"the setting --{name}"))), "\n".join(lines)]


def settings_page():
    text = help_text("serve")
    settings = SETTING.findall(text)
    assert len(settings) == text.count("\n  --") > 0, "a setting in the help of coordd serve has an unknown format"
    return page(
        "Settings",
        paragraph("""This page lists every setting of `coordd serve`. You can give a setting as a flag, as an environment
            variable, or as a `key = value` line in the [`--config`](#--config) file, where the key is the flag without `--`.
            A flag overrides the variable, and the variable overrides the file."""),
        paragraph("""To apply a reloadable setting, send SIGHUP to the node. The other settings need a restart. Write a
            `DURATION` as `500ms`, `30s` or `5m`; a number without a unit means milliseconds."""),
        *by_subject(SETTINGS, 2, {each[0]: setting(*each) for each in settings}))


def commands_page():
    commands = re.findall(r"(?m)^  ([a-z][a-z-]*)(?: \S+)*(?:  +(.*))?$", help_text())
    rows, sections = [], []
    connection = "".join(help_text("get").partition("Connection options:\n")[1:]).strip()
    for name, summary in commands:
        rows.append((f"[`{name}`](#coordd-{name})", escaped(described(summary, f"the command {name}"))))
        sections.append(f"## `coordd {name}`")
        if name == "version":  # It has no options and no help.
            sections.append(f"{summary}.")
        elif name == "serve":
            introduction = help_text(name).partition("\nSettings:\n")[0]
            sections += [f"```text\n{introduction.strip()}\n```", "[Settings](settings.md) lists all of its flags."]
        else:
            text = help_text(name)
            bare = re.findall(r"(?m)^  (--\S+)(?: \S+)?\n(?!   +\S)", text)
            assert not bare, f"these options of coordd {name} need a description: {bare}"
            sections.append(f"```text\n{text.replace(connection, '').strip()}\n```")
            if connection in text:
                sections.append("It also accepts the [connection options](#connection-options).")
    return page(
        "Commands",
        paragraph("""This page shows the help of every `coordd` command. For examples, see
            [the command line](../command-line.md)."""),
        table(("Command", "Purpose"), rows), "## Connection options", f"```text\n{connection}\n```", *sections)
