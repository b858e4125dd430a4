"""Builds a copy of a test program with some source files replaced, without modifying the build directory."""

import shlex
import subprocess
from pathlib import Path

from known_bug import Failure

# A bug often leaves a variable unused, which is harmless. A call that no longer matches its function is not.
WARNINGS = ["-Wno-error", "-Werror=implicit-function-declaration", "-Werror=incompatible-pointer-types", "-Werror=int-conversion"]


class Relinker:
    """Reuses the objects and the commands of an up-to-date Ninja build, and writes only to the directory `work`."""

    def __init__(self, build: Path, work: Path):
        self.build, self.work = build, work
        self.commands: dict[str, list[str]] = {}

    def execute(self, command: list[str]) -> str:
        done = subprocess.run(command, cwd=self.build, capture_output=True, text=True, errors="replace", check=False)
        if done.returncode:
            raise Failure(f"`{shlex.join(command)[:200]}` failed:\n{done.stderr[-3000:]}")
        return done.stdout

    def commands_of(self, target: str) -> list[str]:
        if target not in self.commands:
            self.commands[target] = self.execute(["ninja", "-t", "commands", target]).splitlines()
        return self.commands[target]

    def compile_command(self, target: str, path: str) -> list[str]:
        for line in self.commands_of(target):
            if line.rstrip('"').endswith(f"/{path}"):
                return shlex.split(line)
        raise Failure(f"{target} does not contain {path}")

    def compile(self, target: str, path: str, text: str, flags: list[str]) -> str:
        """Compiles `text` with the command that the target uses for the file `path`, and returns the object file."""
        command = self.compile_command(target, path)
        copy = self.work / path.replace("/", "-")
        copy.write_text(text, "utf-8")
        self.execute([*command[:command.index("-MD")], *WARNINGS, *flags, "-g0", "-o", f"{copy}.o", "-c", str(copy)])
        return f"{copy}.o"

    def link(self, target: str, name: str, sources: dict[str, str], objects: list[str], flags: list[str]) -> Path:
        """The new objects precede the libraries in the link command, so the linker prefers them to the original ones."""
        objects = objects + [self.compile(target, path, text, flags) for path, text in sources.items()]
        originals = [self.compile_command(target, path) for path in sources]
        replaced = {original[original.index("-o") + 1] for original in originals}
        steps = self.commands_of(target)[-1].split(" && ")
        command = [word for word in shlex.split(next(step for step in steps if " -o " in step))
                   if word not in replaced and not word.startswith("-Wl,--dependency-file=")]
        output = command.index("-o")
        program = self.work / name
        self.execute([*command[:output], *objects, "-o", str(program), *command[output + 2:]])
        return program
