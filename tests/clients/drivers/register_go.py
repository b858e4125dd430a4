"""Registers the Go library."""

import re
import shutil
import subprocess
from pathlib import Path

from tests.support.go import go, installed
from tests.support.node import TOP

LIBRARY = TOP / "api" / "clients" / "go"
DRIVER = Path(__file__).with_name("go")
README = LIBRARY / "README.md"
FENCE = "go"
BATCHES = True
MISSING = "" if installed() or shutil.which("micromamba") else "neither Go 1.21 or later nor micromamba is installed"


def drivers(directory):
    go("build", "-o", directory / "driver", ".", cwd=DRIVER)
    return {"go": ["env", "GORACE=halt_on_error=1", str(directory / "driver")]}


def packaged_drivers(directory):
    module = "example.test/coordd"
    subprocess.run(["bash", TOP / "deploy/release/go-module.sh", module, directory], timeout=600, check=True)
    shutil.unpack_archive(next(directory.glob("*.tar.gz")), directory)
    for source in DRIVER.glob("*.go"):
        (directory / source.name).write_text(re.sub(r'(\t"|linkname \w+ )coordd', rf"\1{module}", source.read_text()))
    variables = {"GOPROXY": next(directory.glob("*/proxy")).as_uri(), "GOSUMDB": "off", "GOMODCACHE": str(directory / "modules")}
    for arguments in ("mod", "init", "driver"), ("get", "-modcacherw", module), ("build", "-o", "driver", "."):
        go(*arguments, cwd=directory, **variables)
    return {"go": ["env", "GORACE=halt_on_error=1", str(directory / "driver")]}


def examples(directory, sources):
    """Each example is a complete program. They become the packages of one program, because linking is expensive."""
    (directory / "go.mod").write_text(f'module examples\ngo 1.21\nrequire coordd v0.0.0\nreplace coordd => "{LIBRARY}"\n')
    names = [f"example{number}" for number in range(len(sources))]
    for name, source in zip(names, sources):
        assert source.startswith("package main\n"), source
        (directory / name).mkdir()
        (directory / name / "main.go").write_text(source.replace("main", name, 1) + "\nvar Main = main\n")
    imports = "".join(f'import "examples/{name}"\n' for name in names)
    table = ", ".join(f'"{name}": {name}.Main' for name in names)
    (directory / "main.go").write_text(
        f'package main\nimport "os"\n{imports}func main() {{ map[string]func(){{{table}}}[os.Args[1]]() }}\n')
    go("build", "-o", "examples", ".", cwd=directory)
    return [[str(directory / "examples"), name] for name in names]
