"""How cmake finds h2o and LMDB, and which flags it gives the compiler. These tests configure but do not compile coordd."""

import json
import os
import re
import shutil
import subprocess

import pytest

from tests.support.node import TOP

FILES = [line.split()[1] for line in (TOP / "deploy/h2o/SHA256SUMS").read_text().splitlines()]
CONTAINER = "docker build -f deploy/Dockerfile -t coordd . docker run -d -p 127.0.0.1:7400:7400 -v coordd:/data coordd"


def configure(directory, *options, **variables):
    done = subprocess.run(["cmake", "-G", "Ninja", "-S", TOP, "-B", directory, *options], env=os.environ | variables,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    return done.returncode, " ".join(done.stdout.split())


def same_h2o():
    """The options that reuse the main build's download, if it needed one."""
    files = os.path.join(os.environ["TEST_BUILD"], "h2o", "files")
    return [f"-DCOORDD_H2O_FILES={files}"] if os.path.isdir(files) else []


def test_a_missing_source_file_is_named(tmp_path):
    status, output = configure(tmp_path / "build", f"-DCOORDD_H2O_FILES={tmp_path}")
    assert status != 0 and f"{FILES[0]} does not exist" in output, output


def test_a_changed_source_file_is_refused(tmp_path):
    for name in FILES:
        (tmp_path / name).write_text("not h2o")
    status, output = configure(tmp_path / "build", f"-DCOORDD_H2O_FILES={tmp_path}")
    assert status != 0 and f"{FILES[0]} has the wrong checksum" in output, output
    assert not (tmp_path / "build" / "h2o").exists()


@pytest.mark.parametrize("served", [False, True], ids=["missing", "changed"])
def test_a_failed_download_leaves_nothing_and_names_the_option(tmp_path, served):
    pool = tmp_path / "archive/pool/main/h/h2o"
    pool.mkdir(parents=True)
    if served:
        (pool / FILES[0]).write_text("not h2o")
    (tmp_path / "sources.list").write_text(f"deb copy:{tmp_path}/archive stable main\n")
    (tmp_path / "apt.conf").write_text(f'Dir::Etc::SourceList "{tmp_path}/sources.list"; Dir::Etc::SourceParts "-";\n'
                                       'Dir::Cache::pkgcache ""; Dir::Cache::srcpkgcache "";\n')
    done = subprocess.run(["bash", TOP / "deploy/h2o/download.sh", tmp_path / "out"], capture_output=True, text=True, check=False,
                          env=os.environ | {"APT_CONFIG": str(tmp_path / "apt.conf"), "LC_ALL": "C"})
    assert done.returncode == 1 and "-DCOORDD_H2O_FILES" in done.stderr, done.stderr
    assert ("mismatch" in done.stderr) == served, done.stderr
    assert not list((tmp_path / "out").iterdir())


@pytest.fixture
def no_archive(tmp_path):
    """The variable with which apt knows no archive."""
    (tmp_path / "apt.conf").write_text('Dir::Etc::SourceList "-"; Dir::Etc::SourceParts "-";\n'
                                       'Dir::Cache::pkgcache ""; Dir::Cache::srcpkgcache "";\n')
    return {"APT_CONFIG": str(tmp_path / "apt.conf")}


def test_without_an_archive_the_build_takes_lmdb_from_the_system_or_from_files(tmp_path, no_archive):
    build, files = tmp_path / "build", tmp_path / "files"
    status, output = configure(build, "-DCOORDD_TESTS=OFF", *same_h2o(), **no_archive)
    assert status == 0 and "Using the system's LMDB" in output, output
    assert ("-DCOORDD_SYSTEM_LMDB=ON" in output) == (not same_h2o()), output
    assert ("refuses to run with memory pages above 4 KiB" in output) == (int(re.search(r"LMDB 0\.9\.(\d+)", output)[1]) < 30)
    shutil.copytree(os.path.join(os.environ["TEST_BUILD"], "lmdb", "files"), files)
    status, output = configure(build, f"-DCOORDD_LMDB_FILES={files}", **no_archive)
    assert status == 0 and "Building LMDB" in output, output
    next(files.iterdir()).write_text("not LMDB")
    status, output = configure(build, **no_archive)
    assert status != 0 and "has the wrong checksum" in output, output


def test_the_program_needs_no_header_of_the_systems_lmdb():
    """The test machine has that header, but a user who builds with the pinned version may not."""
    listing = subprocess.check_output(["ninja", "-n", "-t", "deps"], cwd=os.environ["TEST_BUILD"], text=True)
    users = {each.partition(":")[0] for each in listing.split("\n\n") if each.startswith("CMakeFiles/") and "/lmdb.h" in each}
    assert {name.split("/")[1] for name in users} - {"lmdb.dir"} == {"storage.dir"}, users


@pytest.mark.parametrize("flags, problem", [("", "h2o could not be downloaded"), ("-D_FEATURES_H", "needs Linux with glibc")],
                         ids=["fedora", "alpine"])
def test_another_distribution_is_told_a_way_before_any_library_is_missed(tmp_path, no_archive, flags, problem):
    """Without the contents of features.h, the compiler sees no glibc."""
    status, output = configure(tmp_path / "build", f"-DCMAKE_C_FLAGS={flags}", PKG_CONFIG_LIBDIR=str(tmp_path), **no_archive)
    assert status != 0 and problem in output and CONTAINER in output and "Checking for module" not in output, output


def test_setup_without_apt_tells_the_same_way(tmp_path):
    for name in "awk", "cat", "dirname", "grep":
        (tmp_path / name).symlink_to(shutil.which(name))
    done = subprocess.run([shutil.which("bash"), TOP / "deploy/setup.sh"], env={"PATH": str(tmp_path)},
                          capture_output=True, text=True)
    assert done.returncode == 1 and CONTAINER in " ".join(done.stderr.split()), done


def test_a_release_build_keeps_assertions_and_tolerates_warnings_and_missing_benchmark_libraries(tmp_path):
    status, output = configure(tmp_path, "-DCMAKE_BUILD_TYPE=Release", "-DZOOKEEPER=OFF", *same_h2o())
    assert status == 0 and "bench_load is not built" in output, output
    commands = [entry["command"].split() for entry in json.loads((tmp_path / "compile_commands.json").read_text())]
    assert commands and all("-O3" in words and "-Werror" not in words and "-DNDEBUG" not in words for words in commands)


def test_an_installation_after_the_quickstart_is_fully_optimized(tmp_path, monkeypatch):
    for quick, expected in ("1", "-O1"), ("", "-O2"), ("1", "-O2"):
        monkeypatch.setenv("QUICK_BUILD", quick)
        status, output = configure(tmp_path, "-DCOORDD_TESTS=OFF", *same_h2o())
        assert status == 0, output
        entries = json.loads((tmp_path / "compile_commands.json").read_text())
        own = [entry for entry in entries if "/liblmdb/" not in entry["file"]]
        assert set(re.findall(r" (-O\w) ", str(own))) == {expected}


@pytest.mark.parametrize("compiler", ["gcc", "clang"])
@pytest.mark.parametrize("option, level", [
    ("-DCMAKE_BUILD_TYPE=Release", 3), ("-DCMAKE_C_FLAGS=-O0", 0), ("-DCMAKE_C_FLAGS=-O2 -Wp,-D_FORTIFY_SOURCE=2", 2),
    ("-DCMAKE_C_FLAGS=-O2 -D_FORTIFY_SOURCE=2;-DCOORDD_SANITIZE=address", 0)])
def test_the_hardening_options_fit_the_build(tmp_path, compiler, option, level):
    (tmp_path / "CMakeLists.txt").write_text(
        f'cmake_minimum_required(VERSION 3.25)\nproject(probe C)\ninclude("{TOP}/deploy/hardening.cmake")\n'
        "add_compile_options(-Wall -Werror)\nadd_executable(probe probe.c)\n")
    (tmp_path / "probe.c").write_text(f"#include <string.h>\n_Static_assert(__USE_FORTIFY_LEVEL == {level}, \"\");\n"
                                      "int main(void) { return 0; }\n")
    subprocess.run(["cmake", "-G", "Ninja", ".", f"-DCMAKE_C_COMPILER={compiler}", *option.split(";")], cwd=tmp_path, check=True)
    assert "-protection=" in subprocess.check_output(["ninja", "-v"], cwd=tmp_path, text=True)
