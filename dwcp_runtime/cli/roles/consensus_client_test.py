import asyncio

import pytest

from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.cli.roles.consensus_client import _format_status
from dwcp_runtime.consensus.api.request_context import RequestRejectedError
from dwcp_runtime.consensus_client.status import ClusterStatus, Phase, Role
from tests.fakes.consensus_agent import FakeAgent
from tests.fakes.region_services import member


@pytest.fixture
def snapshot(monkeypatch):
    """Return a function that runs `snapshot` against an agent that has a given status and refuses it."""

    async def refuse(_agent):
        raise RequestRejectedError("the member does not run", allowed="a running voter")

    async def run(status):
        async with member(status) as port:
            argv = ["consensus", "snapshot", "--agent", f"http://127.0.0.1:{port}"]
            return await asyncio.to_thread(runtime.run, argv)

    monkeypatch.setattr(FakeAgent, "snapshot", refuse)
    return run


@pytest.mark.parametrize(
    "status",
    [
        ClusterStatus(name="c-1", phase=Phase.RUNNING, role=Role.LEARNER),
        ClusterStatus(name="c-1", phase=Phase.JOINING),
        ClusterStatus(name="c-1", phase=Phase.RETIRED),
    ],
    ids=["learner", "joining", "retired"],
)
async def test_snapshot_of_a_member_that_does_not_vote_fails(snapshot, status, capsys):
    assert await snapshot(status) == runtime_exit_codes.REFUSED
    assert "cannot take a snapshot; use a voter" in capsys.readouterr().err


async def test_snapshot_of_waiting_member_fails_with_the_reason(snapshot, capsys):
    waiting = ClusterStatus(name="c-1", phase=Phase.WAITING, waiting_for=("the Lease can't be read",))
    assert await snapshot(waiting) == runtime_exit_codes.REFUSED
    stderr = capsys.readouterr().err
    assert (
        "c-1 is waiting and cannot take a snapshot of the data that it may hold: the Lease can't be read"
        in stderr
    )


@pytest.mark.parametrize("phase", [Phase.STARTING, Phase.STOPPING, Phase.RUNNING])
async def test_snapshot_refused_by_agent_fails(snapshot, phase, capsys):
    assert await snapshot(ClusterStatus(name="c-1", phase=phase)) == runtime_exit_codes.REFUSED
    assert "does not run; allowed: a running voter" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("held", "healthy", "line"),
    [
        (True, 3, "quorum held: 3 of 3 voters are healthy, 2 required"),
        (False, 1, "quorum lost: 1 of 3 voters are healthy, 2 required"),
        (False, 3, "quorum lost: 3 of 3 voters are healthy, 2 required, but no leader responds"),
    ],
)
def test_status_explains_a_lost_quorum(held, healthy, line):
    quorum = {"held": held, "healthy": healthy, "voters": 3, "size": 2}
    assert _format_status({"quorum": quorum})[1] == line
