import asyncio
import json

from dwcp_runtime.vms.protect.qmp import Monitor, SharedMonitor

GREETING = {"QMP": {"version": {"qemu": {"major": 10, "minor": 0, "micro": 2}}}}


async def test_events_and_responses_for_previous_client_are_skipped(tmp_path):
    async def serve(reader, writer):
        def send(message):
            writer.write(json.dumps(message).encode() + b"\n")

        send(GREETING)
        while line := await reader.readline():
            request = json.loads(line)
            send({"event": "STOP"})
            send({"return": "of a killed run", "id": "1-7"})
            send({"return": request["execute"], "id": request["id"]})
        writer.close()

    async with await asyncio.start_unix_server(serve, tmp_path / "qmp"):
        monitor = await Monitor.connect(tmp_path / "qmp")
        assert await monitor.execute("query-status") == "query-status"
        monitor.close()


async def test_shared_monitor_lets_waiting_client_in_between_sessions(tmp_path):
    path, lock, has_waiter, order = tmp_path / "qmp", asyncio.Lock(), asyncio.Event(), []

    async def serve(reader, writer):
        if lock.locked():
            has_waiter.set()
        async with lock:
            writer.write(json.dumps(GREETING).encode() + b"\n")
            while line := await reader.readline():
                request = json.loads(line)
                order.append(request["execute"])
                writer.write(json.dumps({"return": {}, "id": request["id"]}).encode() + b"\n")
        writer.close()

    async def other_client():
        monitor = await Monitor.connect(path)
        await monitor.execute("of others")
        monitor.close()

    async with await asyncio.start_unix_server(serve, path):
        shared = await SharedMonitor.connect(path)
        async with shared.session() as session:
            other = asyncio.ensure_future(other_client())
            await has_waiter.wait()
            await session.execute("getfd")
            await session.execute("nbd-server-start")
        await shared.execute("query-block")
        await other
    commands = [each for each in order if each != "qmp_capabilities"]
    assert commands == ["getfd", "nbd-server-start", "of others", "query-block"]
