"""Registers the Java library."""

import subprocess
from pathlib import Path

from tests.support import java

README = java.LIBRARY / "README.md"
FENCE = "java"
MISSING = java.missing()
BATCHES = True
IMPORTS = "import coordd.*; import java.time.*; import java.util.*; import java.util.concurrent.*;\n"


def driver_classes():
    return java.cached("driver", sorted(Path(__file__).with_name("java").glob("*.java")), java.library())


def drivers(_):
    return {"java": java.command("Driver", driver_classes())}


def packaged_drivers(directory):
    jar = directory / "coordd.jar"
    subprocess.run(["jar", "--create", "--file", jar, "-C", java.library(), "coordd"], timeout=600, check=True)
    return {"java": ["java", *java.QUICK, *java.class_path(jar, driver_classes()), "Driver"]}


def examples(directory, sources):
    """An example is a whole program with the class Main, a JUnit test class, or statements that use `client`."""
    files, commands = [], []
    for number, source in enumerate(sources):
        package = f"example{number}"
        if "import " not in source:
            source = (f"{IMPORTS}class Main {{ public static void main(String[] args) throws Exception {{\n"
                      f"Client client = Client.create(); try (client) {{\n{source}}} }} }}\n")
        files.append(directory / package / "Main.java")
        files[-1].parent.mkdir()
        files[-1].write_text(f"package {package};\n{source}")
        commands.append(java.junit(package, directory) if "@Test" in source else java.command(f"{package}.Main", directory))
    java.javac(directory, files, java.library(), *java.JUNIT)
    return commands
