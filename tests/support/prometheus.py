"""Runs Prometheus in a container, and queries it."""

import shutil

import pytest

from tests.deploy.conftest import PORTS, docker
from tests.support.node import BROKEN, Client

IMAGE = "prom/prometheus:v2.53.1"
# As the maker's image is built, of the program that Debian has.
STAND_IN = """FROM coordd
USER root
COPY prometheus /bin/prometheus
RUN install -d -o 65534 -g 65534 /prometheus
USER 65534
ENTRYPOINT ["/bin/prometheus"]
CMD ["--config.file=/etc/prometheus/prometheus.yml", "--storage.tsdb.path=/prometheus"]
HEALTHCHECK NONE
"""


def ask(path):
    try:
        with Client(9090) as client:
            status, _, answer = client.request("GET", path)
            return answer["data"] if status == 200 else None
    except BROKEN:
        return None


@pytest.fixture(scope="module")
def prometheus_image(engine, tmp_path_factory):
    stand_in = not docker("images", "-q", IMAGE)
    if stand_in:
        directory = tmp_path_factory.mktemp("prometheus")
        shutil.copy(shutil.which("prometheus"), directory)
        (directory / "Dockerfile").write_text(STAND_IN, encoding="ascii")
        docker("build", "-q", "-t", IMAGE, str(directory))
    yield
    if stand_in:
        docker("rmi", IMAGE)


def all_up():
    found = ask("/api/v1/query?query=up")
    return found and [row["value"][1] for row in found["result"]] == ["1"] * len(PORTS)
