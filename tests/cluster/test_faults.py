"""All workloads run concurrently under one fixed schedule of process and network faults. FAULTS_SEED seeds the clients."""

import pytest

from tests.support.fault_schedule import LONG_SCHEDULE, SCHEDULE, run_schedule


@pytest.mark.expects("outcome_unknown")
def test_three_nodes(tmp_path):
    run_schedule(tmp_path, 3, SCHEDULE)


@pytest.mark.campaign
@pytest.mark.expects("outcome_unknown")
def test_long_schedule_with_more_clients(tmp_path):
    run_schedule(tmp_path, 3, LONG_SCHEDULE * 2, scale=2)
