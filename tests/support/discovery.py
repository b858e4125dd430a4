"""A client of /v1/discover, and the lists that its copies must equal."""

from typing import Any
from urllib.parse import quote, urlencode

from tests.support.stream import Stream

Selection = tuple[str, str, str]  # The group, the tag and the version.
LOAD_FIELDS = "load", "inflight", "capacity", "metrics", "as_of", "expires_in_ms", "next_grant_in_ms", "calls"


def replicated(member: Any) -> Any:
    return {name: value for name, value in member.items() if name not in LOAD_FIELDS}


def serving(node: Any, selection: Selection) -> Any:
    group, tag, version = selection
    query = urlencode({"serving": "true", "limit": 1000, "tag": tag, "version": version})
    status, _, page = node.request("GET", f"/v1/groups/{quote(group, safe='')}/members?{query}")
    assert status in (200, 404), page
    return {each["id"]: replicated(each) for each in page["members"]} if status == 200 else {}


class Copy:
    """It also follows the group `marker`, whose changes cause bookmarks."""

    def __init__(self, *selections: Selection) -> None:
        self.lists: dict[Selection, Any] = {each: {} for each in (*selections, ("marker", "", ""))}
        self.revision = 0
        self.stream: Any = None

    def connect(self, node: Any, **options: Any) -> "Copy":
        self.__exit__()
        groups = ",".join("{};tag={};version={}".format(*map(quote, each)) for each in self.lists)
        self.stream = Stream(node.port, "/v1/discover?" + urlencode({"groups": groups, "since": self.revision}), **options)
        return self

    def catch_up(self, node: Any) -> list[tuple[str, str]]:
        """Compares the lists with those of the cluster. Returns the type and the member ID of each event."""
        target = node.request("PUT", "/v1/groups/marker/members/m?ttl=1h")[2]["token"]
        events = []
        while self.revision < target:
            event = self.stream.any()
            if event["type"] == "bookmark":
                self.revision = event["revision"]
                continue
            data = event["data"]
            members = self.lists[data["group"], data["tag"], data["version"]]
            members.pop(data["id"], None)
            if event["type"] == "list":
                members.clear()
            elif event["type"] == "serving":
                members[data["id"]] = replicated(data["member"])
            if data["group"] != "marker":
                events.append((event["type"], data["id"]))
        for selection, members in self.lists.items():
            assert members == serving(node, selection), (selection, events[-20:])
        return events

    def __enter__(self) -> "Copy":
        return self

    def __exit__(self, *_: object) -> None:
        if self.stream:
            self.stream.close()
