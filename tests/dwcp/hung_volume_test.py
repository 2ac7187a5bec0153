"""Senders give up on a receiver whose real file system is frozen, and continue once it is thawed."""

import asyncio
import time

import pytest

from dwcp_runtime.node_agent import admin
from dwcp_runtime.transport.connection.patience import ReceiverStalledError
from dwcp_runtime.transport.query.client import QueryClient
from dwcp_runtime.transport.query.server import QueryServer
from dwcp_runtime.transport.wire.errors import DwcpError
from tests.dwcp import processes
from tests.dwcp.processes import ReceiverProcess, SenderProcess
from tests.dwcp.small_volume import MIB, frozen, volume
from tests.fakes.transfer_agent import admin_request, running_store
from tests.fakes.transfer_ends import TransferEnds, image, receiving
from tests.fakes.vm import FakeVm, make_protector

__all__ = ["volume"]

pytestmark = [pytest.mark.long(seconds=12), pytest.mark.needs("fsfreeze")]

SLACK_SECONDS = 6
"""Covers the start of a process and the close of its connection on a busy computer."""


async def wait_until(condition):
    async with asyncio.timeout(processes.TIMEOUT_SECONDS):
        while not condition():
            await asyncio.sleep(0.05)


@pytest.mark.parametrize("is_running", [False, True], ids=["before the transfer", "during the transfer"])
async def test_send_gives_up_within_its_patience_and_succeeds_after_the_thaw(tmp_path, volume, is_running):
    source = image(tmp_path / "file", 8 * MIB)
    receiver = await ReceiverProcess.start(volume)
    options = ("--patience", "6s", "--rate", "8M")
    try:
        if is_running:
            sender = await SenderProcess.start(source, receiver.port, "file", *options)
            await wait_until(lambda: processes.durable_bytes(volume, "file"))
        with frozen(volume):
            started = time.monotonic()
            if not is_running:
                sender = await SenderProcess.start(source, receiver.port, "file", *options)
            result = await sender.outcome()
            assert time.monotonic() - started < 6 + SLACK_SECONDS
        assert (result.report["code"], result.code != 0) == ("timeout", True)
        assert "the volume of 127.0.0.1" in result.report["error"]
        assert (await processes.send(source, receiver.port, "file")).code == 0
        assert (volume / "file").read_bytes() == source.read_bytes()
        await wait_until(lambda: f"dwcp: the volume of {volume} responds again" in receiver.error_lines)
        assert any("does not respond" in line for line in receiver.error_lines)
    finally:
        await receiver.kill()


async def test_freeze_shorter_than_the_patience_costs_no_connection(tmp_path, volume):
    async with receiving(volume) as ends:
        with frozen(volume):
            sending = asyncio.create_task(ends.send(image(tmp_path / "file", MIB), retry_timeout=60))
            await wait_until(lambda: ends.receiver.volume_monitor.silent_seconds > 5)
        assert (await sending).error is None
        await ends.receiver.wait_idle()
    assert [each.error for each in ends.ended] == [None]


async def test_removal_gives_up(volume):
    (volume / "file").touch()
    async with receiving(volume) as ends:
        ends.receiver.on_ask = QueryServer(volume).serve
        with frozen(volume), pytest.raises(DwcpError, match=r"not responded.*may still remove"):
            async with asyncio.timeout(processes.TIMEOUT_SECONDS):
                await QueryClient(dial=ends.dial, peer="test", retry_timeout=5).query("remove", ["file"])


async def test_sync_closes_its_snapshot_and_the_store_reports_its_volume(
    tmp_path, volume, monkeypatch, caplog
):
    monkeypatch.setattr(admin, "UNREADY_AFTER_SECONDS", 4)
    vm = FakeVm(vda=2 * MIB)
    async with running_store(tmp_path, volume) as agent:
        ends = TransferEnds(directory=volume, receiver=agent.engine.incoming, port=agent.dwcp_port.port)
        protector = make_protector(vm, ends, tmp_path)
        await protector.sync()
        vm.write("vda", 0)
        with frozen(volume):
            with pytest.raises(ReceiverStalledError):
                async with asyncio.timeout(processes.TIMEOUT_SECONDS):
                    await protector.sync()
            assert not vm.open_views
            with pytest.raises(ReceiverStalledError):
                await protector.sync()
            assert vm.view_count == 2
            status, body = await admin_request(agent.admin.port, "GET", "/ready")
            assert (status, "volume has not responded" in body["reason"]) == (503, True)
            assert "volume-stalled" in caplog.messages
        await protector.sync()
        await wait_until(lambda: not agent.engine.incoming.volume_monitor.is_stalled)
        assert (await admin_request(agent.admin.port, "GET", "/ready"))[0] == 200
