"""Requests to elections."""

from tests.support.node import until


def campaign(client, name, query, status=201):
    got, _, term = client.request("POST", f"/v1/elections/{name}/campaign?{query}")
    assert got == status, term
    return term


def act(client, name, what, token, more=""):
    return client.request("POST", f"/v1/elections/{name}/{what}?token={token}{more}")


def look(client, name):
    status, headers, view = client.request("GET", f"/v1/elections/{name}")
    assert status == 200 and headers["ETag"] == f'"{view["revision"]}"'
    return view


def wait_for(client, name, candidates):
    until(lambda: [c["candidate"] for c in look(client, name)["candidates"]] == candidates, f"{candidates} wait")
