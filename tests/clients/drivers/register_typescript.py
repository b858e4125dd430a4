"""Registers the TypeScript library. It is compiled once for all test files, into build/typescript."""

import json
import shutil
import subprocess
from pathlib import Path

from tests.support.cache import digest, once
from tests.support.node import TOP
from tests.support.npm import missing, npm_install

LIBRARY = TOP / "api" / "clients" / "typescript"
README = LIBRARY / "README.md"
FENCE = "ts"
BATCHES = True
MISSING = missing()
INTEGRATIONS = "express@5.3.0", "@types/express@5.0.6", "@opentelemetry/api@1.9.0", "@opentelemetry/sdk-trace-node@2.12.2"


def compiler():
    """Returns the node_modules directory with the development dependencies of the library."""
    versions = json.loads((LIBRARY / "package.json").read_text())["devDependencies"]
    return npm_install(*(f"{name}@{version}" for name, version in versions.items())) / "node_modules"


def tsc(directory, *options):
    command = [compiler() / ".bin" / "tsc", "--project", directory, "--typeRoots", compiler() / "@types", *options]
    done = subprocess.run(command, capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stdout + done.stderr


def copy_sources(target):
    return shutil.copytree(LIBRARY, target, ignore=shutil.ignore_patterns("node_modules", "dist", "*.tgz"))


def package():
    """Compiles the library in strict mode unless it is unchanged, and returns a directory laid out like the installed package."""
    def build(directory):
        (copy_sources(directory / "coordd") / "node_modules").symlink_to(compiler())
        subprocess.run(["node", "build.mjs"], cwd=directory / "coordd", timeout=600, check=True)

    inputs = [LIBRARY / "package.json", LIBRARY / "tsconfig.json", LIBRARY / "build.mjs", *sorted((LIBRARY / "src").iterdir())]
    return once(TOP / "build" / "typescript" / digest([(path.name, path.read_bytes()) for path in inputs]), build) / "coordd"


def project(directory, *packages):
    """Makes the directory an ES module project that can import "coordd" and the packages."""
    (directory / "package.json").write_text('{"type": "module"}\n')
    (directory / "node_modules").mkdir()
    (directory / "node_modules" / "coordd").symlink_to(package())
    for path in (npm_install(*packages) / "node_modules").iterdir() if packages else ():
        (directory / "node_modules" / path.name).symlink_to(path)
    return directory


def drivers(directory):
    return {"typescript": ["node", shutil.copy(Path(__file__).with_name("typescript.mjs"), project(directory))]}


def packaged_drivers(directory):
    source = shutil.copytree(package(), directory / "source", ignore=shutil.ignore_patterns("node_modules"))
    (source / "build.mjs").write_text("")  # The library is already compiled.
    (directory / "package.json").write_text("{}\n")
    subprocess.run(["npm", "install", "--install-links", "--offline", "--no-audit", "--no-fund", "--no-update-notifier",
                    "--cache", "cache", "./source"], cwd=directory, timeout=600, check=True)
    return {"typescript": ["node", shutil.copy(Path(__file__).with_name("typescript.mjs"), directory)]}


def examples(directory, sources):
    for number, source in enumerate(sources):
        (directory / f"example{number}.ts").write_text(source)
    options = {"strict": True, "target": "es2022", "lib": ["es2022"], "module": "nodenext", "types": ["node"],
               "skipLibCheck": True}
    (project(directory, *INTEGRATIONS) / "tsconfig.json").write_text(json.dumps({"compilerOptions": options}))
    tsc(directory)
    return [["node", str(directory / f"example{number}.js")] for number in range(len(sources))]
