"""The console's files are small. They, the manual's script and the TypeScript library's build script pass tsc in strict mode."""

import re
import shutil
import subprocess

import pytest

from tests.support.node import TOP
from tests.support.npm import npm_install

CONSOLE = TOP / "api" / "console"
SCRIPTS = {"deploy/manual/manual.js": ["--lib", "es2023,dom,dom.iterable"],
           "api/clients/typescript/build.mjs": ["--lib", "es2023", "--types", "node"]}
STRICT = "--allowJs --checkJs --strict --noEmit --skipLibCheck --target es2023 --module es2022".split()
SIZE_LIMIT = 241_500

# These are the versions that check the TypeScript library, so both share one installation.
COMPILER = "@types/node@20.19.25", "typescript@7.1.2"


def run(command, directory):
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=600, check=False)


def test_the_console_is_smaller_than_its_limit():
    sizes = [path.stat().st_size for path in CONSOLE.rglob("*") if path.suffix in (".html", ".js", ".css", ".svg")]
    assert 0 < sum(sizes) < SIZE_LIMIT


def test_only_the_identity_holds_what_a_user_has_seen() -> None:
    variable = re.compile(r"^(?:export )?(?:let |const (?=[a-z]\w* = (?:new |\{|\[)))(\w+)", re.M)
    found = {name for path in CONSOLE.rglob("*.js") for name in variable.findall(path.read_text())}
    assert found == {"identity", "node", "leaderless", "draw", "drawQueued", "rendered"}


def test_tsc_reports_only_a_planted_mistake(tmp_path):
    tsc = npm_install(*COMPILER) / "node_modules" / ".bin" / "tsc"
    shutil.copytree(CONSOLE, tmp_path, dirs_exist_ok=True)
    (tmp_path / "planted.js").write_text('import { route } from "./route.js";\nroute().misspelt;\n')
    options = [*STRICT, "--lib", "es2023,dom,dom.iterable"]
    done = run([tsc, *options, *(path.relative_to(tmp_path) for path in tmp_path.rglob("*.js"))], tmp_path)
    assert [line.partition("(")[0] for line in done.stdout.splitlines()] == ["planted.js"], done.stdout + done.stderr


@pytest.mark.parametrize("script", SCRIPTS)
def test_tsc_reports_only_a_planted_mistake_in_a_script(tmp_path, script):
    modules = npm_install(*COMPILER) / "node_modules"
    (tmp_path / "node_modules").symlink_to(modules)
    source = TOP / script
    (tmp_path / source.name).write_text(source.read_text() + "Math.misspelt();\n")
    done = run([modules / ".bin" / "tsc", *STRICT, *SCRIPTS[script], source.name], tmp_path)
    assert ["misspelt" in line for line in done.stdout.splitlines()] == [True], done.stdout + done.stderr
