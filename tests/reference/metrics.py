"""Generates metrics.md.

A node describes nearly all metrics even if it has no samples of them, but only samples show the labels. The labels of those
metrics, and the few metrics that an idle node omits, are therefore read from api/metrics/."""

import re

from tests.reference.markup import described, escaped, page, paragraph, table
from tests.reference.source import STRING, code, string
from tests.support.node import TOP


def scraped(node):
    """Maps the name of each metric to its type, its help, and its labels, which are None if it has no samples."""
    text = node.request("GET", "/metrics")[2]
    metrics = {}
    for name, about, kind, samples in re.findall(r"(?m)^# HELP (\w+) ?(.*)\n# TYPE \1 (\w+)\n((?:[^#].*\n)*)", text):
        labels = [label for label in dict.fromkeys(re.findall(r'[{,](\w+)="', samples)) if label != "le"]
        metrics[name] = (kind, about, labels if samples else None)
    assert len(metrics) == text.count("# TYPE "), "a metric has no help text"
    return metrics


def figure_labels(text):
    """Yields the name and the labels of each metric in the tables of a NAME_metrics.c (api/metrics/figures.h)."""
    for macro, value in re.findall(r"#define (\w+) (.*)", text):
        text = re.sub(rf"\b{macro}\b", value, text)
    tables = re.findall(r"(?s)struct figure (each|all)\[\] = \{(.*?)\n\};", text)
    label = re.compile(r'\.label = "(\w+)"')
    for scope, rows in tables:
        of_object = label.findall(text.partition("const struct figures_kind")[2])[:1] if scope == "each" else []
        for name, rest in re.findall(rf'\{{"(\w+)",((?:{STRING}|[^"}}])*)\}}', rows):
            yield name, of_object + label.findall(rest)


def all_metrics(node):
    metrics, labels = scraped(node), {}
    for path in sorted((TOP / "api/metrics").glob("*.c")):
        text = code(path)
        labels.update(figure_labels(text))
        labels.update((name, ["reason"]) for name in re.findall(r'\bby_reason\(\w+,\s*"(\w+)"', text))
        labels.update((name, ["to"]) for name in re.findall(r'\.name = "(peer_\w+)"', text))
        for name, kind, about in re.findall(rf'\bone\([^,]+,\s*"(\w+)",\s*"(\w+)",\s*({STRING})', text):
            metrics.setdefault(f"coordd_{name}", (kind, string(about), []))
        for name in re.findall(r'\bfigure_head\([^,]+,\s*"(\w+)"', text):
            assert f"coordd_{name}" in metrics, f"an idle node omits coordd_{name}; extend tests/reference/metrics.py"
    for name, (kind, about, seen) in sorted(metrics.items()):
        known = labels.get(name.removeprefix("coordd_"), seen)
        assert known is not None, f"the labels of {name} are unknown; extend tests/reference/metrics.py"
        assert not seen or seen == known, f"{name} has the labels {seen}, but its table was read as {known}"
        yield name, kind, known, described(about, f"the metric {name}")


def metrics_page(node):
    rows = [(f"`{name}`", kind, ", ".join(f"`{label}`" for label in labels) or "none", escaped(about))
            for name, kind, labels, about in all_metrics(node)]
    return page(
        "Metrics",
        paragraph("""This page lists every metric that a node reports at `/metrics` in the Prometheus text format.
            [Monitoring](../monitoring.md) explains which ones to watch."""),
        paragraph("""Metrics with the name of an object as a label appear once such objects exist, and cover the troubled and
            the busiest ones. `coordd_metrics_omitted_objects` counts the others.
            The expiry of a certificate appears only if the node has that certificate. Each histogram has the usual
            `_bucket`, `_sum` and `_count` series."""),
        table(("Metric", "Type", "Labels", "Description"), rows))
