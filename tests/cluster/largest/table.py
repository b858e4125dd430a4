"""Formats the measurements as Markdown."""

from tests.cluster.largest.trial import PREPARATION


def rows(heading, lines):
    return "\n".join("| " + " | ".join(line) + " |" for line in [heading, ["---"] * len(heading), *lines])


def mib(size):
    return f"{size / 2 ** 20:.0f}"


def ms(seconds):
    return f"{seconds * 1000:.0f}"


def summary(steps):
    operations = {}
    for step in steps:
        if step.operation != PREPARATION:
            operations.setdefault(step.operation, []).append(step)
    lines = []
    for name, own in sorted(operations.items(), key=lambda item: -max(step.stall for step in item[1])):
        slowest, largest = max(own, key=lambda step: step.stall), max(own, key=lambda step: step.heap)
        lines.append([f"`{name}`", ms(slowest.stall), ms(max(step.cpu_stall for step in own)), mib(largest.heap),
                      mib(max(step.growth for step in own)), f"{slowest.case}: {slowest.manner}",
                      f"{largest.case}: {largest.manner}"])
    return rows(["Operation", "Longest stall (ms)", "CPU in a stall (ms)", "Peak memory (MiB)", "Growth (MiB)",
                 "Step with the longest stall", "Step with the peak"], lines)


def details(steps):
    return rows(["Case", "Operation", "Step", "Largest request (bytes)", "Largest response (bytes)", "Statuses", "Duration (ms)",
                 "Stall (ms)", "CPU in a stall (ms)", "Peak memory (MiB)", "Growth (MiB)"],
                [[step.case, step.operation, step.manner, str(step.sent), str(step.received),
                  ", ".join(f"{count} x {status}" for status, count in sorted(step.outcomes.items())), ms(step.seconds),
                  ms(step.stall), ms(step.cpu_stall), mib(step.heap), mib(step.growth)] for step in steps])


def markdown(steps):
    return f"# Operations, by their longest stall\n\n{summary(steps)}\n\n# All steps\n\n{details(steps)}\n"
