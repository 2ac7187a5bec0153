import re
import subprocess
from pathlib import Path
from typing import NamedTuple

import pytest

from dwcp_runtime.consensus.decisions.timing import for_round_trip
from tests.harness.toolchain import BINARIES

HERE = Path(__file__).resolve().parent
TOOL = BINARIES / "elections"
RTT_MS = 150


class Row(NamedTuple):
    heartbeat: float
    election: float
    trips: float
    within: float
    split: float
    late: float
    median: float
    p90: float
    p99: float
    elections: float
    heartbeats: float


def run(*arguments):
    if not TOOL.exists():
        pytest.fail(f"{TOOL} is not built: run `python tools/build.py elections`")
    return subprocess.run([TOOL, *arguments], capture_output=True, text=True, check=False)


def rows(*arguments):
    done = run(f"-rtt={RTT_MS}", "-hours=0.5", *arguments)
    assert done.returncode == 0, done.stderr
    return [Row(*(float(word.rstrip("%")) for word in line.split())) for line in done.stdout.splitlines()[2:]]


def chosen():
    timings = for_round_trip(RTT_MS / 1000)
    return f"{timings.heartbeat_ms}/{timings.election_ms}"


def test_the_simulated_raft_is_the_one_that_etcd_is_built_from():
    modules = [(HERE / name / "go.mod").read_text() for name in ("elections", "etcd")]
    pins = {version for text in modules for version in re.findall(r"go\.etcd\.io/raft/v3 (\S+)", text)}
    assert len(pins) == 1


@pytest.mark.slow
def test_four_of_five_failovers_on_a_long_line_end_within_two_election_timeouts():
    (row,) = rows("-kills=3000", chosen())
    assert 78 < row.within < 87
    assert row.split == pytest.approx(100 * RTT_MS / row.election, rel=0.3)
    assert row.elections == 0


@pytest.mark.long(seconds=8)
def test_only_a_longer_election_timeout_brings_most_failovers_within_two_of_it():
    found = rows("-kills=1000")
    short, long = [row for row in found if row.trips < 11], [row for row in found if row.trips >= 20]
    assert len(short) == len(long) == 3
    assert all(row.within < 89 for row in short)
    assert all(row.within > 89 for row in long)
    assert min(row.median for row in long) > 1.5 * max(row.median for row in short)
    assert not any(row.elections for row in found)


@pytest.mark.slow
def test_survivors_near_each_other_hardly_ever_split_the_vote():
    (row,) = rows("-kills=1000", "-place=alone", chosen())
    assert row.within > 99


def test_the_same_seed_gives_the_same_table():
    one, same, other = (
        run("-kills=100", "-hours=0.1", f"-seed={seed}", chosen()).stdout for seed in (1, 1, 2)
    )
    assert one == same != other


@pytest.mark.parametrize(
    ("words", "why"),
    [
        (("160",), "no HEARTBEAT/ELECTION"),
        (("nan/nan",), "no HEARTBEAT/ELECTION"),
        (("400/1600",), "from 5 heartbeats to 50000 ms"),
        (("160/1500",), "whole heartbeats"),
        (("-rtt=1000", "160/1600"), "5 round trips"),
        (("-members=4",), "odd number"),
        (("-place=moon",), "majority, alone, pairs"),
        (("-rtt=nan",), "-rtt"),
        (("-hours=inf",), "-hours"),
        (("-kills=0",), "-kills"),
    ],
)
def test_what_cannot_be_simulated_is_refused_with_what_is_allowed(words, why):
    done = run(*words)
    assert done.returncode == 2
    assert why in done.stderr
    assert "goroutine" not in done.stderr
