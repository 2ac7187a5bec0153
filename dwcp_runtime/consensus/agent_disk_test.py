"""Test how in-process agents handle disk problems, etcd failures and signals."""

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
def short_intervals(monkeypatch):
    for name in ("RECONCILE_INTERVAL_SECONDS", "START_RETRY_SECONDS"):
        monkeypatch.setattr(agent_module, name, 0.1)


def replace_etcd(directory, script):
    """Replace the etcd binary with a shell script."""
    (directory / "new").write_text(f"#!/bin/sh\n{script}\n")
    (directory / "new").chmod(0o755)
    (directory / "new").rename(directory / "etcd")


@pytest.fixture
def replaceable_tools(tools, tmp_path):
    """Return a tools directory in which the etcd binary can be replaced."""
    directory = tmp_path / "tools"
    directory.mkdir()
    (directory / "etcdutl").symlink_to(tools / "etcdutl")
    replace_etcd(directory, f'exec "{tools}/etcd" "$@"')
    return directory


@pytest.fixture
def member(tools, tmp_path):
    """Return the options of a member that bootstraps a cluster."""
    return options_of(tmp_path / "0", tools=tools, grant=tmp_path / "grant")


@asynccontextmanager
async def serving(*options):
    """Run one agent per set of options until the context exits."""
    agents = [Agent(item) for item in options]
    running = [asyncio.create_task(item.run(signals=False)) for item in agents]
    try:
        yield agents, running
    finally:
        for item in agents:
            item.stop()
        await asyncio.gather(*running, return_exceptions=True)


async def until(condition, running):
    """Wait for a condition. Fail if an agent exits in the meantime."""
    async with asyncio.timeout(60):
        while not condition():
            done, _ = await asyncio.wait(running, timeout=0.02, return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                pytest.fail(f"the agent exited: {task.result()}")


@pytest.fixture
def pair(member, replaceable_tools, tmp_path):
    """Return the options of the first member and of a joining member whose etcd can be replaced."""
    joining = address(1)
    peers = PeerMap(members=(member.me, joining))
    second = options_of(tmp_path / "1", joining, peers=peers, tools=replaceable_tools, grant=member.grant)
    return replace(member, peers=peers), second


def disk_id(options):
    return json.loads((options.data / "disk.json").read_bytes())["instance"]


def waits_for(agent, text):
    return lambda: text in " ".join(agent.status().waiting_for)


def is_member(agent):
    return lambda: agent.status().role is not None and agent.status().term


@pytest.mark.slow
async def test_disk_keeps_its_id_while_joining_etcd_cannot_start(pair, tools, replaceable_tools):
    first, second = pair
    async with serving(first, second) as ((first_agent, joining), running):
        (replaceable_tools / "etcd").unlink()
        await until(waits_for(joining, "cannot start etcd"), running)
        before = disk_id(second)
        await asyncio.sleep(1)
        assert disk_id(second) == before
        replace_etcd(replaceable_tools, f'exec "{tools}/etcd" "$@"')
        await until(is_member(joining), running)
        assert disk_id(second) == before
        # A cluster recovered from a disk that still held the join request would add the member twice.
        assert not (await first_agent.etcd.range(cluster_keys.joining_key(second.me.name))).kvs


@pytest.mark.slow
async def test_disk_that_is_full_during_first_join_keeps_its_id(pair, tools, replaceable_tools, monkeypatch):
    write = data_dir.write_synced
    first, second = pair
    full = False

    def write_unless_full(path, content):
        if full and path.is_relative_to(second.data):
            raise OSError(errno.ENOSPC, "No space left on device", str(path))
        write(path, content)

    monkeypatch.setattr(data_dir, "write_synced", write_unless_full)
    async with serving(first, second) as ((_, joining), running):
        # Exit as etcd does when it cannot create its write-ahead log.
        replace_etcd(replaceable_tools, "sleep 0.3; exit 1")
        await until(lambda: joining._state.process, running)
        full = True
        await until(waits_for(joining, "No space left on device"), running)
        before = disk_id(second)
        replace_etcd(replaceable_tools, f'exec "{tools}/etcd" "$@"')
        full = False
        await until(is_member(joining), running)
        assert disk_id(second) == before


def interrupt_next_start(tools, replaceable_tools):
    """Make etcd exit once, after it has created its write-ahead log and before it writes to that log.

    etcd rejects an unknown token type at exactly that point.
    """
    marker = replaceable_tools / "interrupted"
    replace_etcd(
        replaceable_tools,
        f'[ "$1" = --version ] || [ -e {marker} ] && exec "{tools}/etcd" "$@"\n'
        f'"{tools}/etcd" "$@" --auth-token=unknown\n'
        f"ls etcd/member/wal > {marker}",
    )
    return marker


@pytest.mark.slow
async def test_bootstrap_completes_after_etcd_exits_with_an_unused_log(member, tools, replaceable_tools):
    log_files = interrupt_next_start(tools, replaceable_tools)
    async with serving(replace(member, tools=replaceable_tools)) as ((agent,), running):
        await until(is_member(agent), running)
    assert ".wal" in log_files.read_text()


@pytest.mark.slow
async def test_join_completes_after_etcd_exits_with_an_unused_log(pair, tools, replaceable_tools):
    log_files = interrupt_next_start(tools, replaceable_tools)
    async with serving(*pair) as ((_, joining), running):
        await until(is_member(joining), running)
    assert ".wal" in log_files.read_text()


def condition_message(agent, kind):
    """Return the message of a status condition, or an empty string if the condition is absent."""
    return next((each.message for each in agent.status().conditions if each.type == kind), "")


async def test_oom_killed_etcd_is_reported_with_a_remedy(
    member, tools, replaceable_tools, tmp_path, monkeypatch
):
    kill_counter = tmp_path / "oom_kills"
    kill_counter.write_text("0")
    monkeypatch.setattr(agent_module.memory, "oom_kills", lambda: int(kill_counter.read_text() or 0))
    replace_etcd(
        replaceable_tools,
        f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; echo 1 > {kill_counter}; kill -9 $$',
    )
    async with serving(replace(member, tools=replaceable_tools)) as ((agent,), running):
        await until(waits_for(agent, "it was OOM-killed"), running)
        assert agent.status().memory_kills == 1
        replace_etcd(replaceable_tools, f'exec "{tools}/etcd" "$@"')
        await until(is_member(agent), running)
        assert "raise consensus.resources" in condition_message(agent, "EnoughMemory")


async def test_snapshot_without_disk_space_is_reported_until_one_succeeds(member):
    async with serving(member) as ((agent,), running):
        real_free, agent.snapshots._free = agent.snapshots._free, lambda directory: 1000
        await until(lambda: "has 1000 bytes free" in condition_message(agent, "SnapshotTaken"), running)
        agent.snapshots._free = real_free
        await agent.snapshot()
        assert condition_message(agent, "SnapshotTaken") == ""


async def test_corrupt_disk_json_is_reported_in_status(member):
    member.data.mkdir()
    (member.data / "disk.json").write_bytes(b"{")
    async with serving(member) as ((agent,), running):
        await until(waits_for(agent, "disk.json cannot be read"), running)


async def test_empty_disk_waits_if_cluster_was_bootstrapped_from_another_disk(pair):
    first, second = pair
    async with serving(first) as ((first_agent,), running):
        await until(is_member(first_agent), running)
    shutil.rmtree(first.data)
    async with serving(first, second) as (agents, running):
        for agent in agents:
            await until(waits_for(agent, "will not bootstrap a second one"), running)


@pytest.mark.slow
async def test_member_does_not_start_with_an_older_copy_of_its_own_data(member, tmp_path):
    data, copy = member.data / "etcd", tmp_path / "copy"
    async with serving(member) as ((agent,), running):
        await until(lambda: agent.member.data.state().voters, running)
        shutil.copytree(data, copy)
        await agent.etcd.put(b"a", b"1")
    shutil.rmtree(data)
    copy.rename(data)
    async with serving(member) as ((agent,), running):
        await until(waits_for(agent, "older than the data that this disk last held"), running)


@pytest.mark.slow
async def test_member_stopped_while_joining_resumes_with_the_same_disk_id(pair, tools, replaceable_tools):
    first, second = pair
    replace_etcd(replaceable_tools, f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; exec sleep 60')
    async with serving(first):
        async with serving(second) as ((joining,), running):
            await until(lambda: joining._state.process, running)
            before = disk_id(second)
        replace_etcd(replaceable_tools, f'exec "{tools}/etcd" "$@"')
        async with serving(second) as ((joining,), running):
            await until(is_member(joining), running)
            assert disk_id(second) == before


@pytest.mark.slow
async def test_single_voter_applies_new_timings(member):
    async with serving(member) as ((agent,), running):
        await until(is_member(agent), running)
        slow = Timings(heartbeat_ms=120, election_ms=1200)
        await agent.etcd.put(cluster_keys.TIMINGS, cluster_keys.timings_value(slow, 1))
        expected = TimingStatus(**slow._asdict())
        await until(lambda: agent.status().is_leader and agent.status().timings_running == expected, running)


class BlockingReconciler:
    """Blocks like a reconciler that is waiting for a defragmentation."""

    def __init__(self):
        self.started, self.cancelled = asyncio.Event(), False

    async def reconcile(self):
        self.started.set()
        try:
            await asyncio.Event().wait()
        except asyncio.CancelledError:
            self.cancelled = True
            raise


@asynccontextmanager
async def reconciling_agent(member):
    """Yield an agent that is stuck in a reconciliation, and the task that runs it."""
    agent, reconciler = Agent(member), BlockingReconciler()
    agent._reconciler = reconciler
    running = asyncio.create_task(agent.run(signals=False))
    await reconciler.started.wait()
    yield agent, running
    assert reconciler.cancelled


async def test_stop_signal_interrupts_a_long_reconciliation(member):
    async with reconciling_agent(member) as (agent, running):
        agent.stop()
        assert await asyncio.wait_for(running, 10) is True


async def test_stop_signal_interrupts_a_long_recovery(member, monkeypatch):
    started = asyncio.Event()

    async def carry_out(_):
        started.set()
        await asyncio.Event().wait()

    monkeypatch.setattr(Recovery, "execute", carry_out)
    agent = Agent(member)
    running = asyncio.create_task(agent.run(signals=False))
    await started.wait()
    agent.stop()
    assert await asyncio.wait_for(running, 10) is True
    assert not agent.member.data.has_log()


async def test_second_signal_kills_etcd_that_ignores_sigterm(member, tools, replaceable_tools, caplog):
    caplog.set_level(logging.INFO, logs.ROOT)
    ignore_sigterm = f"trap '' TERM; : > {replaceable_tools}/begun; exec sleep 60"
    replace_etcd(replaceable_tools, f'[ "$1" = --version ] && exec "{tools}/etcd" "$@"; {ignore_sigterm}')
    async with reconciling_agent(replace(member, tools=replaceable_tools)) as (agent, running):
        while not (replaceable_tools / "begun").exists():
            await asyncio.sleep(0.01)
        agent.stop()
        done, _ = await asyncio.wait({running}, timeout=0.3)
        assert not done
        agent.stop()
        assert await asyncio.wait_for(running, 5) is False
    (exit_record,) = [each for each in caplog.records if each.message == "ended"]
    assert exit_record.dwcp_fields == {"outcome": "dropped"}
