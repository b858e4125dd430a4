"""A cluster whose time went astray before it was upgraded."""

import time
from datetime import datetime

from tests.support.clocks import DAY, lead, needs_clock_shim, off_s, state, with_one_ahead
from tests.support.node import until
from tests.support.releases import FIRST_RELEASE, needs_released, restart_all, run

pytestmark = needs_clock_shim


@needs_released
def test_a_cluster_that_was_led_astray_finds_back(tmp_path):
    """The released version takes over the clock of whoever leads, two days ahead here, and keeps it."""
    cluster, ahead = with_one_ahead(tmp_path, 2 * DAY)
    with run(FIRST_RELEASE, cluster.start):
        lead(cluster, "n3")
        until(lambda: off_s(cluster["n1"]) > 2 * DAY - 10, "all are ahead")
        node = cluster["n1"]
        assert node.request("PUT", "/v1/schedules/hourly", {"queue": "h", "cron": "@hourly"})[0] == 201
        assert node.request("PUT", "/v1/schedules/often", {"queue": "o", "every": "2s", "overlap": "allow"})[0] == 201
        later = node.request("POST", "/v1/queues/q/tasks", {"payload": 1, "delay": "3h"})[2]["id"]
        restart_all(cluster)
        node = cluster["n1"]
        until(lambda: abs(off_s(node)) < 5, "it is right again")

        def next_s(schedule):
            text = node.request("GET", f"/v1/schedules/{schedule}")[2]["next"]
            return datetime.fromisoformat(text.replace("Z", "+00:00")).timestamp() - time.time()

        until(lambda: next_s("hourly") < 3610 and next_s("often") < 5, "schedules, too")
        fired = node.request("GET", "/v1/schedules/often")[2]["counts"]["fired"]
        until(lambda: node.request("GET", "/v1/schedules/often")[2]["counts"]["fired"] > fired, "and fire")
        assert state(node, later) == "scheduled"
