"""The campaign runs in parts, resumes, and counts only the results that no later edit can have affected."""

import re

import pytest

from tests.runner.conftest import COMMIT
from tests.runner.inputs import IGNORED
from tests.support.node import TOP

CAMPAIGN = "bash tests/run.sh campaign"
COUNTS = {"sim": 10, "mutants": 7, "other": 2, "fuzz": 7, "api": 17, "released": 7, "soak": 1}


@pytest.fixture(autouse=True)
def tests(project):
    project.add_tests(*(f"{area}.{number} {tier} {'nodes' if area in ('api', 'soak') else 'compute'}"
                        for area, count in COUNTS.items() for n in range(1, count + 1)
                        for number, tier in ((n, "campaign"), (f"short{n}", "full"))))
    project.append("build/sim.10.sh", "echo faults:; echo 'marks: COMMON 1;'")
    assert project.run(f"git init -q && git add . && {COMMIT}")[0] == 0


def finished(output):
    return dict(re.findall(r"^  (\w+-\d+) +(ok|FAILED) +\d+ min$", output, re.M))


def test_the_groups_of_the_workflow_together_run_every_test_once(project):
    groups = re.search(r"group: \[(.*)\]", (TOP / ".github/workflows/campaign.yml").read_text())[1].replace(",", "")
    status, output = project.run(f"{CAMPAIGN} {groups}")
    expected = [f"{'build-fuzz' if area == 'fuzz' else 'build'} {area}.{n + 1}" for area in COUNTS for n in range(COUNTS[area])]
    expected += [f"build-{kind} api.{size}{n + 1}" for kind in ("asan", "tsan") for size in ("", "short") for n in range(17)]
    assert sorted(project.ran) == sorted([*expected, "none deploy"])
    assert status == 0 and output.endswith(f"\n{len(project.ran)} passed, 0 failed\n"), output


@pytest.mark.parametrize("signal", ["INT", "TERM"])
def test_an_interrupted_run_loses_only_the_current_part(project, signal):
    project.append("build/sim.3.sh", f"rm build/sim.3.sh; kill -{signal} -$(cat build/group)")
    assert project.run(f"echo $$ >build/group; exec env --default-signal {CAMPAIGN} seeds")[0] != 0
    status, output = project.run(f"{CAMPAIGN} --report")
    assert (status, finished(output), project.ran) == (3, {"seeds-1": "ok", "seeds-2": "ok"}, []), output
    status, output = project.run(f"{CAMPAIGN} seeds")
    assert (status, project.ran) == (0, [f"build sim.{number}" for number in range(3, 11)])
    assert "10 passed, 0 failed\nThe campaign is incomplete" in output and re.search(r"deploy-1 +not run", output)


def test_computations_run_at_idle_priority_beside_the_other_parts(project):
    """Each of the two tests ends only after the other has begun."""
    for own, other in ("sim.1", "soak.1"), ("soak.1", "sim.1"):
        project.append(f"build/{own}.sh", f"chrt -p $$ >build/{own}.began\n"
                       f"timeout 120 sh -c 'until [ -e build/{other}.began ]; do sleep 0.05; done'")
    status, output = project.run(f"chrt --other 0 {CAMPAIGN} seeds-1 soak")
    assert (status, finished(output)) == (0, {"seeds-1": "ok", "soak-1": "ok"}), output
    assert ["SCHED_IDLE" in (project.top / f"build/{name}.began").read_text() for name in ("sim.1", "soak.1")] == [True, False]


def test_the_report_adds_up_the_minutes_of_both_sides(project):
    assert project.run(f"{CAMPAIGN} seeds-1 seeds-2 soak")[0] == 0
    output = project.run(f"for file in build/reports/campaign/*/*.seconds; do echo 0 >$file; done\n"
                         f"for file in build/reports/campaign/*/s*.seconds; do echo 600 >$file; done; {CAMPAIGN} --report")[1]
    assert "took 20 minutes, beside 10 for the other parts" in output, output


def test_all_seeds_together_must_reach_every_mark(project):
    project.append("build/sim.1.sh", "echo faults:; echo 'marks: COMMON 0; RARE 0;'")
    assert project.run(f"{CAMPAIGN} seeds-1")[0] == 0
    status, output = project.run(f"{CAMPAIGN} seeds")
    assert status == 1 and re.findall(r"no seed has reached (.*)", output) == ["RARE"], output


def test_a_failure_stays_until_its_part_is_repeated(project):
    project.append("build/sim.1.sh", "rm build/sim.1.sh; echo broken rule; false")
    assert project.run(f"{CAMPAIGN} seeds-1 seeds-2")[0] == 1
    status, output = project.run(f"{CAMPAIGN} seeds-1")
    assert (status, finished(output), project.ran) == (1, {"seeds-1": "FAILED", "seeds-2": "ok"}, []) and "broken rule" in output
    assert project.run(f"{CAMPAIGN} --again seeds-1")[0] == 0 and project.ran == ["build sim.1"]


@pytest.mark.parametrize("change", ["echo >>record.sh", "echo >>untracked"], ids=["edit", "untracked"])
def test_results_of_other_sources_do_not_count(project, change):
    assert project.run(f"{change}; {CAMPAIGN} seeds-1")[0] == 0
    status, output = project.run(f"{change}; {CAMPAIGN} --report seeds-1")
    assert (status, finished(output)) == (3, {})


def test_a_result_outlasts_a_commit_and_an_edit_of_a_page(project):
    project.append("build/sim.1.sh", "echo during >>README.md")
    assert project.run(f"{CAMPAIGN} seeds-1")[0] == 0
    status, output = project.run(f"echo after >>README.md; git add .; {COMMIT}; {CAMPAIGN} seeds-1")
    assert (status, finished(output), project.ran) == (0, {"seeds-1": "ok"}, []), output


@pytest.mark.parametrize("name, change, affected", [
    ("lib/README.md", "echo '`code`' >>", ""),
    ("README.md", "echo prose >>", "deploy"),
    ("README.md", "echo '`code`' >>", "asan compute deploy nodes tsan"),
    ("tests/sim/judge.c", "echo >>", "asan bugs deploy seeds"),
    ("tests/soak/faults.py", "echo >>", "deploy soak"),
    ("api/clients/go/lock.go", "echo >>", "asan bugs compute deploy nodes released soak tsan"),
    ("lib/a.c", f"git add .; {COMMIT}", "deploy"),
    *(("lib/a.c", change, " ".join(IGNORED)) for change in ("echo >>", "rm", "chmod +x"))])
def test_which_groups_a_change_affects(project, name, change, affected):
    def digests():
        return set(project.run(f"/usr/bin/python3 -B tests/runner/inputs.py {' '.join(IGNORED)}")[1].splitlines())

    project.append(name, "text\n")
    before = digests()
    assert len(before) == len(IGNORED) and project.run(f"{change} {name}")[0] == 0
    assert {line.split()[0] for line in digests() - before} == set(affected.split())


@pytest.mark.parametrize("name, text", [("build/sim.1.sh", "touch new"), ("deploy/setup.sh", "false")])
def test_a_part_has_no_result_if_the_sources_change_or_its_preparation_fails(project, name, text):
    project.append(name, text)
    assert project.run(f"{CAMPAIGN} seeds")[0] == 1
    assert finished(project.run(f"rm -f new; {CAMPAIGN} --report")[1]) == {}


def test_no_part_starts_after_the_time_budget(project):
    # Bash starts its clock at the value of SECONDS in the environment.
    assert project.run(f"env SECONDS=3600 {CAMPAIGN} --minutes 60 seeds-1")[0] == 3 and not project.ran
    assert project.run(f"env SECONDS=3600 {CAMPAIGN} --minutes 120 seeds-1")[0] == 0


def test_a_second_campaign_is_rejected(project):
    project.append("build/sim.1.sh", f"{CAMPAIGN} seeds-2 2>&1 | grep 'Another campaign'")
    assert project.run(f"{CAMPAIGN} seeds-1")[0] == 0 and project.ran == ["build sim.1"]


@pytest.mark.parametrize("arguments", ["seeds-11", "seed", "''", "--minutes", "--minutes soon"])
def test_bad_arguments_run_nothing(project, arguments):
    assert project.run(f"{CAMPAIGN} {arguments}")[0] == 2 and not project.ran
