"""The console's files are small, and pass ESLint and tsc in strict mode."""

import json
import shutil
import subprocess

from tests.support.node import TOP
from tests.support.npm import npm_install

CONSOLE = TOP / "api" / "console"
SIZE_LIMIT = 200_000

# These are the versions that check the TypeScript library, so both share one installation.
COMPILER = "@types/node@20.19.25", "typescript@7.1.2"
LINTERS = "eslint@10.17.0", "typescript-eslint@8.77.0", "typescript@5.9.3"


def run(command, directory):
    return subprocess.run(command, cwd=directory, capture_output=True, text=True, timeout=600, check=False)


def test_the_console_is_smaller_than_its_limit():
    sizes = [path.stat().st_size for path in CONSOLE.rglob("*") if path.suffix in (".html", ".js", ".css", ".svg")]
    assert 0 < sum(sizes) < SIZE_LIMIT


def test_tsc_reports_only_a_planted_mistake(tmp_path):
    tsc = npm_install(*COMPILER) / "node_modules" / ".bin" / "tsc"
    shutil.copytree(CONSOLE, tmp_path, dirs_exist_ok=True)
    (tmp_path / "planted.js").write_text('import { route } from "./route.js";\nroute().misspelt;\n')
    options = "--allowJs --checkJs --strict --noEmit --skipLibCheck --target es2023 --module es2022".split()
    options += ["--lib", "es2023,dom,dom.iterable"]
    done = run([tsc, *options, *(path.relative_to(tmp_path) for path in tmp_path.rglob("*.js"))], tmp_path)
    assert [line.partition("(")[0] for line in done.stdout.splitlines()] == ["planted.js"], done.stdout + done.stderr


def test_eslint_reports_only_a_planted_mistake(tmp_path):
    modules = npm_install(*LINTERS) / "node_modules"
    # ESLint looks for its plugins next to its configuration, and for files only below it.
    shutil.copytree(TOP / "tests" / "console", tmp_path, dirs_exist_ok=True)
    shutil.copytree(CONSOLE, tmp_path / "console")
    (tmp_path / "node_modules").symlink_to(modules)
    (tmp_path / "console" / "planted.js").write_text("export const same = (a, b) => a == b;\n")
    done = run([modules / ".bin" / "eslint", "--format", "json", "."], tmp_path)
    assert done.returncode == 1 and done.stdout, done.stderr
    found = [f"{file['filePath'].removeprefix(f'{tmp_path}/')}:{each.get('line')}: {each['message']}"
             for file in json.loads(done.stdout) for each in file["messages"]]
    assert [each.partition(":")[0] for each in found] == ["console/planted.js"], "\n".join(found)
