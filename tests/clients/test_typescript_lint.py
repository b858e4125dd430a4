"""The TypeScript library passes tsc in strict mode, and it and the JavaScript of the tests pass ESLint."""

import importlib
import json
import shutil
import subprocess
import sys
from pathlib import Path

from tests.clients.drivers import register_typescript as typescript
from tests.support.node import TOP
from tests.support.npm import npm_install

sys.path.insert(0, str(TOP / "tests" / "tidy"))  # The modules there import each other by their plain names.
written = importlib.import_module("rules").written

# typescript-eslint parses with the JavaScript API of TypeScript 5. The library's own compiler is newer and lacks that API.
LINTERS = "eslint@10.17.0", "typescript-eslint@8.77.0", "typescript@5.9.3"


def test_the_library_compiles_in_strict_mode():
    assert json.loads((typescript.LIBRARY / "tsconfig.json").read_text())["compilerOptions"]["strict"]
    assert (typescript.package() / "dist" / "index.d.ts").is_file()


def test_eslint_reports_only_a_planted_mistake(tmp_path):
    modules = npm_install(*LINTERS) / "node_modules"
    names = [name for name in written(TOP)
             if name.startswith(("api/clients/typescript/", "tests/")) and name.endswith((".ts", ".mjs", ".js"))]
    assert "api/clients/typescript/src/client.ts" in names and "tests/clients/drivers/typescript.mjs" in names
    for name in names:  # ESLint looks for its plugins next to its configuration, and for files only below it.
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(TOP / name, tmp_path / name)
    shutil.copy(Path(__file__).with_name("eslint.config.mjs"), tmp_path)
    (tmp_path / "node_modules").symlink_to(modules)
    (tmp_path / "planted.mjs").write_text("const unused = 1;\n")
    command = [modules / ".bin" / "eslint", "--config", "eslint.config.mjs", "--format", "json", "planted.mjs", *names]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 1 and done.stdout, done.stderr
    found = [f"{Path(file['filePath']).relative_to(tmp_path)}:{each.get('line')}: {each['message']}"
             for file in json.loads(done.stdout) for each in file["messages"]]
    assert [each.partition(":")[0] for each in found] == ["planted.mjs"], "\n".join(found)
