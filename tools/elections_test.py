"""Tests the Raft election simulator in `tools/go/elections`, and the timings that NovaCron selects."""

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


def simulate(*arguments):
    result = run(f"-rtt={RTT_MS}", "-hours=0.5", *arguments)
    assert result.returncode == 0, result.stderr
    return [
        Row(*(float(cell.rstrip("%")) for cell in line.split())) for line in result.stdout.splitlines()[2:]
    ]


def selected_timings():
    timings = for_round_trip(RTT_MS / 1000)
    return f"{timings.heartbeat_ms}/{timings.election_ms}"


def test_simulator_pins_the_same_raft_version_as_etcd():
    modules = [(HERE / "go" / name / "go.mod").read_text() for name in ("elections", "etcd")]
    pins = {version for text in modules for version in re.findall(r"go\.etcd\.io/raft/v3 (\S+)", text)}
    assert len(pins) == 1


@pytest.mark.slow
def test_four_in_five_failovers_at_high_rtt_finish_within_two_election_timeouts():
    (row,) = simulate("-kills=3000", selected_timings())
    assert 78 < row.within < 87
    assert row.split == pytest.approx(100 * RTT_MS / row.election, rel=0.3)
    assert row.elections == 0


@pytest.mark.long(seconds=8)
def test_longer_election_timeout_trades_median_failover_time_for_fewer_outliers():
    table = simulate("-kills=1000")
    short, long = [row for row in table if row.trips < 11], [row for row in table if row.trips >= 20]
    assert len(short) == len(long) == 3
    assert all(row.within < 89 for row in short)
    assert all(row.within > 89 for row in long)
    assert min(row.median for row in long) > 1.5 * max(row.median for row in short)
    assert not any(row.elections for row in table)


@pytest.mark.slow
def test_failover_rarely_splits_the_vote_when_survivors_are_colocated():
    (row,) = simulate("-kills=1000", "-place=alone", selected_timings())
    assert row.within > 99


@pytest.mark.tools
def test_same_seed_produces_the_same_table():
    first, repeated, other = (
        run("-kills=100", "-hours=0.1", f"-seed={seed}", selected_timings()).stdout for seed in (1, 1, 2)
    )
    assert first == repeated != other


@pytest.mark.parametrize(
    ("arguments", "message"),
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
@pytest.mark.tools
def test_invalid_simulation_arguments_are_rejected_with_the_allowed_values(arguments, message):
    result = run(*arguments)
    assert result.returncode == 2
    assert message in result.stderr
    assert "goroutine" not in result.stderr
