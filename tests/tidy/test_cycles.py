"""The product has no dependency cycles, and the check finds those of samples."""

import os
import subprocess
from pathlib import Path

import pytest

import cycles

TOP = Path(__file__).resolve().parents[2]


@pytest.mark.parametrize("folder, rule", [("coordd/node", cycles.between_files), ("api", cycles.between_folders),
                                          ("lib/coord/primitive", cycles.between_folders)])
def test_the_product_has_no_cycles(folder, rule):
    objects = cycles.objects_of(TOP / folder, Path(os.environ["TEST_BUILD"]))
    assert {TOP / folder / source for source in objects} >= set((TOP / folder).rglob("*.c"))
    assert any(cycles.dependencies(objects, str).values()), "no symbols were read"
    complaints = rule(objects)
    if complaints:
        pytest.fail("\n".join(complaints), pytrace=False)


@pytest.mark.parametrize("name", cycles.LAYERED)
def test_a_layered_primitive_depends_only_downward(name):
    objects = cycles.objects_of_primitive(name, TOP, Path(os.environ["TEST_BUILD"]))
    assert {source.parts[0] for source in objects} >= {*cycles.LAYERS, "legacy"}
    complaints = cycles.between_layers(objects, cycles.LAYERED[name])
    if complaints:
        pytest.fail("\n".join(complaints), pytrace=False)


def compiled(directory, sources):
    objects = {Path(name): directory / f"{number}.o" for number, name in enumerate(sources)}
    for name, output in objects.items():
        subprocess.run(["gcc", "-w", "-c", "-xc", "-", "-o", output], input=sources[str(name)], text=True, check=True)
    return objects


def calls(function, *others):
    return f"void {function}(void) {{ {''.join(f'void {other}(void); {other}();' for other in others)} }}"


def test_layers_and_recursion_pass(tmp_path):
    objects = compiled(tmp_path, {"a.c": calls("a", "a", "b", "c"), "b.c": calls("b", "c"), "c.c": calls("c", "abort")})
    assert cycles.between_files(objects) == []


def test_a_private_function_of_the_same_name_is_no_dependency(tmp_path):
    objects = compiled(tmp_path, {"a.c": "static " + calls("a", "b"), "b.c": calls("b", "a")})
    assert cycles.between_files(objects) == []


def test_each_cycle_is_found_once(tmp_path):
    uses = {"a": "b", "b": "c", "c": "d", "d": "b", "x": "y", "y": "x"}
    objects = compiled(tmp_path, {f"{user}.c": calls(user, used) for user, used in uses.items()})
    assert cycles.between_files(objects) == ["b.c uses c.c (c); c.c uses d.c (d); d.c uses b.c (b)",
                                             "x.c uses y.c (y); y.c uses x.c (x)"]


def test_a_cycle_through_a_table_is_found(tmp_path):
    objects = compiled(tmp_path, {"a.c": "void b(void); void (*table)(void) = b;",
                                  "b.c": "extern void (*table)(void); void b(void) { table(); }"})
    assert cycles.between_files(objects) == ["a.c uses b.c (b); b.c uses a.c (table)"]


def test_folders_can_form_a_cycle_although_their_files_do_not(tmp_path):
    objects = compiled(tmp_path, {"one/a.c": calls("a", "b"), "two/a.c": calls("b", "c"), "one/sub/c.c": calls("c")})
    assert cycles.between_files(objects) == []
    assert cycles.between_folders(objects) == ["one uses two (b); two uses one (c)"]


def test_a_cycle_inside_a_folder_is_not_between_folders(tmp_path):
    objects = compiled(tmp_path, {"one/a.c": calls("a", "b"), "one/b.c": calls("b", "a")})
    assert cycles.between_folders(objects) == []


RING = {"rows/a.c": "b", "rows/b.c": "a"}


@pytest.mark.parametrize("uses, named, complaints", [
    ({"operations/a.c": "bcd", "transitions/b.c": "cx", "legacy/x.c": "c", "rows/c.c": "d", "contract/d.c": ""}, {}, []),
    ({"rows/a.c": "b", "transitions/b.c": ""}, {}, ["rows/a.c uses the higher layer of transitions/b.c (b)"]),
    ({"rows/a.c": "x", "legacy/x.c": "y", "legacy/y.c": "b", "operations/b.c": ""}, {},
     ["rows/a.c uses the higher layer of legacy/x.c (x)"]),
    ({"a.c": "", "other/b.c": ""}, {}, ["a.c is in no layer", "other/b.c is in no layer"]),
    (RING, {}, ["in a cycle of 2 files, rows/a.c uses rows/b.c (b); rows/b.c uses rows/a.c (a)"]),
    (RING, {"ring": set(RING)}, []),
    ({"rows/a.c": "b", "rows/b.c": ""}, {"ring": set(RING)}, ["the cycle 'ring' does not exist as it is listed"]),
    ({"rows/a.c": "b", "operations/b.c": "a"}, {"ring": {"rows/a.c", "operations/b.c"}},
     ["rows/a.c uses the higher layer of operations/b.c (b)"]),
    ({"rows/a.c": "b", "rows/b.c": "c", "rows/c.c": "a"}, {"ring": set(RING)},
     ["the cycle 'ring' does not exist as it is listed",
      "in a cycle of 3 files, rows/a.c uses rows/b.c (b); rows/b.c uses rows/c.c (c); rows/c.c uses rows/a.c (a)"]),
    ({"rows/a.c": "b", "rows/b.c": "c", "rows/c.c": "d", "rows/d.c": "a"}, {"ring": {f"rows/{file}.c" for file in "abcd"}},
     ["the cycle 'ring' has more than 3 files"]),
])
def test_layers_and_named_cycles(tmp_path, uses, named, complaints):
    objects = compiled(tmp_path, {file: calls(Path(file).stem, *used) for file, used in uses.items()})
    assert cycles.between_layers(objects, named) == complaints
