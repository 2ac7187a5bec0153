import asyncio

import pytest

from dwcp_runtime.cli import runtime
from dwcp_runtime.cli.roles import runtime_exit_codes
from dwcp_runtime.consensus.api.request_context import RefusedError
from dwcp_runtime.consensus_client.status import GroupStatus, Phase, Role
from tests.fakes.consensus_agent import Agent
from tests.fakes.region_services import member


@pytest.fixture
def snapshot(monkeypatch):
    """The exit code of a snapshot where the agent says this of itself, and takes none."""

    async def refuse(_agent):
        raise RefusedError("the member does not run", allowed="a running voter")

    async def of(status):
        async with member(status) as port:
            words = ["consensus", "snapshot", "--agent", f"http://127.0.0.1:{port}"]
            return await asyncio.to_thread(runtime.run, words)

    monkeypatch.setattr(Agent, "snapshot", refuse)
    return of


@pytest.mark.parametrize(
    "status",
    [
        GroupStatus(name="c-1", phase=Phase.RUNNING, role=Role.LEARNER),
        GroupStatus(name="c-1", phase=Phase.JOINING),
        GroupStatus(name="c-1", phase=Phase.RETIRED),
    ],
    ids=["learner", "joining", "retired"],
)
async def test_nothing_to_save_is_a_success_that_says_who_has_the_data(snapshot, status, capsys):
    assert await snapshot(status) == runtime_exit_codes.DONE
    assert "the voters have its data" in capsys.readouterr().out


async def test_a_member_that_waits_fails_the_backup_and_says_for_what_and_what_to_do(snapshot, capsys):
    waiting = GroupStatus(name="c-1", phase=Phase.WAITING, waiting_for=("the Lease can't be read",))
    assert await snapshot(waiting) == runtime_exit_codes.REFUSED
    said = capsys.readouterr().err
    assert (
        "c-1 is waiting and cannot take a snapshot of the data that it may hold: the Lease can't be read"
        in said
    )


@pytest.mark.parametrize("phase", [Phase.STARTING, Phase.STOPPING, Phase.RUNNING])
async def test_what_the_agent_refuses_is_no_success(snapshot, phase, capsys):
    assert await snapshot(GroupStatus(name="c-1", phase=phase)) == runtime_exit_codes.REFUSED
    assert "does not run; allowed: a running voter" in capsys.readouterr().err
