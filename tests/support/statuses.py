"""Acquires locks and leases, and checks error responses."""

import re

TIME = re.compile(r"^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$")


def problem(answer, status, code, retryable=False):
    got, headers, document = answer
    assert (got, document["code"]) == (status, code), document
    assert headers["Content-Type"] == "application/problem+json"
    assert document["type"] == "urn:coordd:" + code
    assert document["status"] == status and document["retryable"] is retryable
    assert isinstance(document["title"], str) and isinstance(document["detail"], str)
    assert (headers["Retry-After"] == "1") == (status in (429, 503))
    return document


def acquire(client, name, query="", status=201):
    got, _, grant = client.request("POST", f"/v1/locks/{name}/acquire?{query}")
    assert got == status, grant
    return grant


def lease(client, ttl="30s"):
    status, _, made = client.request("POST", f"/v1/leases?ttl={ttl}&owner=tests")
    assert status == 201, made
    return made["lease"]
