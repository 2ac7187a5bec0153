"""What agents make of their disks, of an etcd that fails and of signals, in the process of the test."""

import asyncio
import errno
import json
import logging
import shutil
from contextlib import asynccontextmanager
from dataclasses import replace

import pytest

from dwcp_runtime.consensus import agent as agent_module
from dwcp_runtime.consensus.agent import Agent
from dwcp_runtime.consensus.decisions.peer_map import PeerMap
from dwcp_runtime.consensus.decisions.view import Timings
from dwcp_runtime.consensus.etcd.formats import cluster_keys
from dwcp_runtime.consensus.member import data_dir
from dwcp_runtime.consensus.recovery.recover import Recovery
from dwcp_runtime.consensus_client.status import TimingStatus
from dwcp_runtime.process import logs
from tests.fakes.local_member import address, options_of


@pytest.fixture(autouse=True)
def hasty(monkeypatch):
    for name in ("RECONCILE_SECONDS", "RETRY_SECONDS"):
        monkeypatch.setattr(agent_module, name, 0.1)


def put_etcd(folder, script):
    """Have this shell script as etcd."""
    (folder / "new").write_text(f"#!/bin/sh\n{script}\n")
    (folder / "new").chmod(0o755)
    (folder / "new").rename(folder / "etcd")


@pytest.fixture
def own_tools(tools, tmp_path):
    """Tools whose etcd can be replaced."""
    folder = tmp_path / "tools"
    folder.mkdir()
    (folder / "etcdutl").symlink_to(tools / "etcdutl")
    put_etcd(folder, f'exec "{tools}/etcd" "$@"')
    return folder


@pytest.fixture
def member(tools, tmp_path):
    """The options of one that founds a group."""
    return options_of(tmp_path / "0", tools=tools, grant=tmp_path / "grant")


@asynccontextmanager
async def serving(*options):
    """Agents that run until the context ends."""
    agents = [Agent(each) for each in options]
    running = [asyncio.create_task(each.run(signals=False)) for each in agents]
    try:
        yield agents, running
    finally:
        for each in agents:
            each.stop()
        await asyncio.gather(*running, return_exceptions=True)


async def until(holds, running):
    """Wait for something that agents do; the error of one that ends meanwhile is raised."""
    async with asyncio.timeout(60):
        while not holds():
            done, _ = await asyncio.wait(running, timeout=0.02, return_when=asyncio.FIRST_COMPLETED)
            for each in done:
                pytest.fail(f"the agent has ended: {each.result()}")


@pytest.fixture
def pair(member, own_tools, tmp_path):
    """Its options and those of one that joins it, whose etcd can be replaced."""
    joining = address(1)
    peers = PeerMap(members=(member.me, joining))
    second = options_of(tmp_path / "1", joining, peers=peers, tools=own_tools, grant=member.grant)
    return replace(member, peers=peers), second


def instance(options):
    return json.loads((options.data / "disk.json").read_bytes())["instance"]


def waits_for(agent, words):
    return lambda: words in " ".join(agent.status().waiting_for)


def is_member(agent):
    return lambda: agent.status().role is not None and agent.status().term


@pytest.mark.slow
async def test_a_disk_keeps_its_name_while_the_etcd_that_is_to_join_cannot_be_started(pair, tools, own_tools):
    first, second = pair
    async with serving(first, second) as ((founder, joining), running):
        (own_tools / "etcd").unlink()
        await until(waits_for(joining, "cannot start etcd"), running)
        before = instance(second)
        await asyncio.sleep(1)
        assert instance(second) == before
        put_etcd(own_tools, f'exec "{tools}/etcd" "$@"')
        await until(is_member(joining), running)
        assert instance(second) == before
        # A group that is recovered from a disk of the next seconds would add it as one more member.
        assert not (await founder.etcd.range(cluster_keys.joining_key(second.me.name))).kvs


@pytest.mark.slow
async def test_a_disk_that_is_full_at_the_first_join_is_waited_for_under_its_name(
    pair, tools, own_tools, monkeypatch
):
    write = data_dir.write_synced
    first, second = pair
    full = False

    def written(path, content):
        if full and path.is_relative_to(second.data):
            raise OSError(errno.ENOSPC, "No space left on device", str(path))
        write(path, content)

    monkeypatch.setattr(data_dir, "write_synced", written)
    async with serving(first, second) as ((_, joining), running):
        # As etcd ends where it can't begin its log.
        put_etcd(own_tools, "sleep 0.3; exit 1")
        await until(lambda: joining._state.process, running)
        full = True
        await until(waits_for(joining, "No space left on device"), running)
        before = instance(second)
        put_etcd(own_tools, f'exec "{tools}/etcd" "$@"')
        full = False
        await until(is_member(joining), running)
        assert instance(second) == before


def told(agent, kind):
    """What the agent says of this, while something is wrong with it."""
    return next((each.message for each in agent.status().conditions if each.type == kind), "")


async def test_an_etcd_that_the_kernel_ended_for_lack_of_memory_is_told_with_what_to_do(
    member, tools, own_tools, tmp_path, monkeypatch
):
    kernel = tmp_path / "oom_kills"
    kernel.write_text("0")
    monkeypatch.setattr(agent_module.memory, "kills", lambda: int(kernel.read_text() or 0))
    put_etcd(own_tools, f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; echo 1 > {kernel}; kill -9 $$')
    async with serving(replace(member, tools=own_tools)) as ((agent,), running):
        await until(waits_for(agent, "it was OOM-killed"), running)
        assert agent.status().memory_kills == 1
        put_etcd(own_tools, f'exec "{tools}/etcd" "$@"')
        await until(is_member(agent), running)
        assert "raise consensus.resources" in told(agent, "EnoughMemory")


async def test_a_snapshot_that_has_no_room_is_told_until_one_is_taken(member):
    async with serving(member) as ((agent,), running):
        there, agent.snapshots._free = agent.snapshots._free, lambda folder: 1000
        await until(lambda: "has 1000 bytes free" in told(agent, "SnapshotTaken"), running)
        agent.snapshots._free = there
        await agent.snapshot()
        assert told(agent, "SnapshotTaken") == ""


async def test_a_member_whose_description_is_damaged_still_says_what_it_waits_for(member):
    member.data.mkdir()
    (member.data / "disk.json").write_bytes(b"{")
    async with serving(member) as ((agent,), running):
        await until(waits_for(agent, "disk.json cannot be read"), running)


async def test_an_empty_disk_waits_and_says_why_when_the_group_was_founded_with_another_one(pair):
    first, second = pair
    async with serving(first) as ((founder,), running):
        await until(is_member(founder), running)
    shutil.rmtree(first.data)
    async with serving(first, second) as (agents, running):
        for agent in agents:
            await until(waits_for(agent, "will not bootstrap a second one"), running)


@pytest.mark.slow
async def test_older_data_of_its_own_lets_no_member_vote_without_what_it_has_acknowledged(member, tmp_path):
    data, copy = member.data / "etcd", tmp_path / "copy"
    async with serving(member) as ((agent,), running):
        await until(lambda: agent.own.data.state().voters, running)
        shutil.copytree(data, copy)
        await agent.etcd.put(b"a", b"1")
    shutil.rmtree(data)
    copy.rename(data)
    async with serving(member) as ((agent,), running):
        await until(waits_for(agent, "older than the data that this disk last held"), running)


@pytest.mark.slow
async def test_a_member_that_is_told_to_end_while_it_joins_goes_on_with_the_same_disk(pair, tools, own_tools):
    first, second = pair
    put_etcd(own_tools, f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; exec sleep 60')
    async with serving(first):
        async with serving(second) as ((joining,), running):
            await until(lambda: joining._state.process, running)
            before = instance(second)
        put_etcd(own_tools, f'exec "{tools}/etcd" "$@"')
        async with serving(second) as ((joining,), running):
            await until(is_member(joining), running)
            assert instance(second) == before


@pytest.mark.slow
async def test_the_only_voter_takes_up_new_timings(member):
    async with serving(member) as ((agent,), running):
        await until(is_member(agent), running)
        slow = Timings(heartbeat_ms=120, election_ms=1200)
        await agent.etcd.put(cluster_keys.TIMINGS, cluster_keys.timings_value(slow, 1))
        taken_up = TimingStatus(**slow._asdict())
        await until(lambda: agent.status().leads and agent.status().timings_running == taken_up, running)


class LongReconciler:
    """As one that waits for a store to be defragmented."""

    def __init__(self):
        self.begun, self.cancelled = asyncio.Event(), False

    async def reconcile(self):
        self.begun.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.cancelled = True
            raise


@asynccontextmanager
async def busy(member):
    """An agent that reconciles, and its end."""
    agent, reconciler = Agent(member), LongReconciler()
    agent._reconciler = reconciler
    running = asyncio.create_task(agent.run(signals=False))
    await reconciler.begun.wait()
    yield agent, running
    assert reconciler.cancelled


async def test_a_signal_is_heard_while_a_reconciliation_takes_long(member):
    async with busy(member) as (agent, running):
        agent.stop()
        assert await asyncio.wait_for(running, 10) is True


async def test_a_signal_is_heard_while_a_recovery_takes_long(member, monkeypatch):
    begun = asyncio.Event()

    async def carry_out(_):
        begun.set()
        await asyncio.Event().wait()

    monkeypatch.setattr(Recovery, "carry_out", carry_out)
    agent = Agent(member)
    running = asyncio.create_task(agent.run(signals=False))
    await begun.wait()
    agent.stop()
    assert await asyncio.wait_for(running, 10) is True
    assert not agent.own.data.has_log()


async def test_a_second_signal_ends_an_etcd_that_does_not_end(member, tools, own_tools, caplog):
    caplog.set_level(logging.INFO, logs.ROOT)
    deaf = f"trap '' TERM; : > {own_tools}/begun; exec sleep 60"
    put_etcd(own_tools, f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; {deaf}')
    async with busy(replace(member, tools=own_tools)) as (agent, running):
        while not (own_tools / "begun").exists():
            await asyncio.sleep(0.01)
        agent.stop()
        done, _ = await asyncio.wait({running}, timeout=0.3)
        assert not done
        agent.stop()
        assert await asyncio.wait_for(running, 5) is False
    (ended,) = [each for each in caplog.records if each.message == "ended"]
    assert ended.dwcp_fields == {"outcome": "dropped"}
