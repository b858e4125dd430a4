"""Compiles and runs Java programs with the JDK on PATH and Debian's libraries. Classes are cached in build/java."""

import re
import shutil
import subprocess
from pathlib import Path

from tests.support.cache import digest, once
from tests.support.node import TOP

LIBRARY = TOP / "api" / "clients" / "java"
# These flags halve the CPU time of a JVM that runs only briefly.
QUICK = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData"]
# The manifests of Debian's jars name optional jars that may be absent, which is all that the category "path" would report.
JAVAC = ["javac", *(f"-J{flag}" for flag in QUICK), "--release", "17", "-encoding", "UTF-8", "-proc:none",
         "-Xlint:all,-path", "-Werror"]


def jars(names):
    return [Path(f"/usr/share/java/{name}.jar") for name in names.split()]


JUNIT = jars("junit-jupiter-api junit-platform-commons apiguardian-api opentest4j")
JUNIT_CONSOLE = jars("junit-jupiter-engine junit-platform-console junit-platform-engine junit-platform-launcher "
                     "junit-platform-reporting opentest4j-reporting-events opentest4j-reporting-schema picocli")
CURATOR = jars("curator-client curator-framework curator-recipes zookeeper zookeeper-jute guava slf4j-api")


def missing():
    compiler = shutil.which("javac")
    release = compiler and Path(compiler).resolve().parents[1] / "release"
    version = release and release.is_file() and re.search(r'JAVA_VERSION="(\d+)', release.read_text())
    if not version or int(version[1]) < 17:
        return "JDK 17 or later is not installed"
    return "" if JUNIT[0].is_file() else "the package junit5 is not installed"


def class_path(*entries):
    return ["-cp", ":".join(map(str, entries))]


def javac(output, sources, *dependencies):
    done = subprocess.run([*JAVAC, *class_path(*dependencies), "-d", output, *sources],
                          capture_output=True, text=True, timeout=600, check=False)
    assert done.returncode == 0, done.stderr


def cached(name, sources, *dependencies):
    """Returns a directory with the classes of these sources. Concurrent test processes compile them only once."""
    inputs = digest(Path(shutil.which("javac")).resolve(), JAVAC, dependencies, [path.read_bytes() for path in sources])
    return once(TOP / "build" / "java" / f"{name}-{inputs}", lambda classes: javac(classes, sources, *dependencies))


def library():
    return cached("library", sorted((LIBRARY / "src" / "main").rglob("*.java")), *JUNIT)


def command(main, *classes):
    return ["java", *QUICK, *class_path(library(), *classes), main]


def junit(package, classes):
    return [*command("org.junit.platform.console.ConsoleLauncher", classes, *JUNIT, *JUNIT_CONSOLE),
            "--fail-if-no-tests", "--disable-banner", "--disable-ansi-colors", "--select-package", package]
