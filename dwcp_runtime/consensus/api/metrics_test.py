from dataclasses import replace

import pytest
from hypothesis import given
from prometheus_client.parser import text_string_to_metric_families

from charts_py.contract import names
from charts_py.contract.processes import metrics as contract
from dwcp_runtime.consensus.api.metrics import commit_histogram, from_status
from dwcp_runtime.consensus_client.status import (
    ClusterStatus,
    MemberStatus,
    Phase,
    Quorum,
    Role,
    SnapshotStatus,
    TimingStatus,
)
from dwcp_runtime.process.metrics import AppCollector, exposition, registry
from tests.fakes.consensus_statuses import ANY_STATUS

DECLARED = {each.name: each for each in contract.METRICS if each.app == names.CONSENSUS}
FULL = ClusterStatus(
    name="a",
    phase=Phase.RUNNING,
    role=Role.LEADER,
    leader="a",
    leader_changes=2,
    members=(
        MemberStatus(name="a", id=1, learner=False, reachable=True, lag=0),
        MemberStatus(name="", id=255, learner=True, reachable=False, lag=7),
    ),
    quorum=Quorum(size=1, voters=1, healthy=1, held=True),
    timings_running=TimingStatus(heartbeat_ms=150, election_ms=1500),
    round_trips={"b": 0.15},
    db_size=4096,
    db_in_use=1024,
    db_limit=8192,
    certificate_end=1_800_000_000,
    memory_kills=2,
    last_snapshot=SnapshotStatus(name="s", taken_at=1_900_000_000, revision=4, size_bytes=1, sha256="00"),
)


def scrape(status, commits=None):
    collector = AppCollector(names.CONSENSUS, lambda: from_status(status))
    samples = {}
    for family in text_string_to_metric_families(
        exposition(registry(collector, commits or commit_histogram())).decode()
    ):
        for sample in family.samples:
            label_names = DECLARED[sample.name].labels if sample.name in DECLARED else tuple(sample.labels)
            samples.setdefault(sample.name, {})[tuple(sample.labels[name] for name in label_names)] = (
                sample.value
            )
    return samples


def test_exported_metrics_match_the_contract_exactly():
    histogram = contract.COMMIT_DURATION.name
    series = {histogram + suffix for suffix in ("_bucket", "_count", "_sum")}
    assert scrape(FULL).keys() == (DECLARED.keys() - {histogram}) | series


def test_metrics_are_exported_in_base_units():
    samples = scrape(FULL)
    assert samples[contract.HEARTBEAT.name] == {(): 0.15}
    assert samples[contract.ELECTION.name] == {(): 1.5}
    assert samples[contract.LAG.name] == {("a",): 0, ("ff",): 7}
    assert samples[contract.MEMBERS.name][("voter", "yes")] == 1
    assert samples[contract.MEMBERS.name][("learner", "no")] == 1
    assert samples[contract.LAST_SNAPSHOT.name] == {(): 1_900_000_000}


def test_member_without_a_leader_exports_zero_instead_of_no_sample():
    samples = scrape(ClusterStatus(name="a", phase=Phase.WAITING))
    assert samples[contract.HAS_LEADER.name] == {(): 0}
    assert samples[contract.QUORUM_HELD.name] == {(): 0}


def test_commit_duration_buckets_are_cumulative():
    commits = commit_histogram()
    for seconds in (0.001, 0.2, 60.0):
        commits.observe(seconds)
    buckets = scrape(FULL, commits)[contract.COMMIT_DURATION.buckets]
    assert buckets[("0.001",)] == 1
    assert buckets[("0.1",)] == 1
    assert buckets[("0.25",)] == 2
    assert buckets[("5.0",)] == 2
    assert buckets[("+Inf",)] == 3


@pytest.mark.slow
@given(ANY_STATUS)
def test_scrape_succeeds_for_any_status(status):
    assert scrape(replace(status, members=status.members[:1]))
