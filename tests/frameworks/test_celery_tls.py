"""With a CA, neither the broker nor the result backend sends the access token in plain text."""

import importlib
from pathlib import Path

import pytest

from tests.support.access import ADMIN
from tests.support.admin import admin_token_flags
from tests.support.authority import Authority
from tests.support.celery_workers import install
from tests.support.node import Node

install()
celery = importlib.import_module("celery")
importlib.import_module("coordd.celery")


@pytest.mark.parametrize("source", ["variable", "url", "setting", "url_of_the_broker", "setting_and_split_urls"])
def test_a_ca_turns_on_tls(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, source: str) -> None:
    """The node has only a TLS address, which rejects plain HTTP."""
    authority = Authority(tmp_path, "ca")
    cert, key = map(str, authority.certificate("n1", names="IP:127.0.0.1"))
    with Node(tmp_path / "node", "--tls-cert", cert, "--tls-key", key, *admin_token_flags(tmp_path, ADMIN)) as node:
        url = f"coordd://:{ADMIN}@127.0.0.1:{node.port}/{source}"
        secured = f"{url}?ssl_ca_certs={authority.ca}"
        broker, backend = {"url": (secured, secured), "url_of_the_broker": (secured.replace("coordd:", "coordds:"), url),
                           "setting_and_split_urls": (None, url)}.get(source, (url, url))
        if source == "variable":
            monkeypatch.setenv("COORDD_CA", str(authority.ca))
        with celery.Celery(broker=broker, backend=backend, set_as_current=False) as app:
            app.conf.broker_use_ssl = source.startswith("setting") and {"ca_certs": str(authority.ca)}
            if not broker:
                app.conf.broker_read_url = app.conf.broker_write_url = url
            result = app.send_task("echo", retry=False)
            app.backend.mark_as_done(result.id, "stored")
            assert result.get(60) == "stored"
