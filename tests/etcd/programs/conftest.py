"""The store that a program runs on: three coordd nodes, or three etcd members with TEST_REAL_ETCD=1."""

import os

import pytest

from tests.etcd.programs.stores import Coordd, Etcd


def new_store(directory, **options):
    (directory / "store").mkdir()
    return (Etcd if os.environ.get("TEST_REAL_ETCD") else Coordd)(directory / "store", **options)


@pytest.fixture
def store(tmp_path):
    with new_store(tmp_path) as running:
        yield running


@pytest.fixture
def guarded_store(tmp_path):
    """A store with access control."""
    with new_store(tmp_path, access_control=True) as running:
        yield running
