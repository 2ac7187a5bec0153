import asyncio
import json

from dwcp_runtime.vms.protect.qmp import Monitor, SharedMonitor

GREETING = {"QMP": {"version": {"qemu": {"major": 10, "minor": 0, "micro": 2}}}}


async def test_the_answer_to_whoever_had_the_connection_before_is_passed_over(tmp_path):
    async def serve(reader, writer):
        def say(answer):
            writer.write(json.dumps(answer).encode() + b"\n")

        say(GREETING)
        while line := await reader.readline():
            asked = json.loads(line)
            say({"event": "STOP"})
            say({"return": "of a killed run", "id": "1-7"})
            say({"return": asked["execute"], "id": asked["id"]})
        writer.close()

    async with await asyncio.start_unix_server(serve, tmp_path / "qmp"):
        monitor = await Monitor.connect(tmp_path / "qmp")
        assert await monitor.do("query-status") == "query-status"
        monitor.close()


async def test_whoever_waits_for_a_shared_monitor_gets_it_before_the_next_command(tmp_path):
    path, turn, waits, order = tmp_path / "qmp", asyncio.Lock(), asyncio.Event(), []

    async def serve(reader, writer):
        if turn.locked():
            waits.set()
        async with turn:
            writer.write(json.dumps(GREETING).encode() + b"\n")
            while line := await reader.readline():
                asked = json.loads(line)
                order.append(asked["execute"])
                writer.write(json.dumps({"return": {}, "id": asked["id"]}).encode() + b"\n")
        writer.close()

    async def ask_as_others_do():
        monitor = await Monitor.connect(path)
        await monitor.do("of others")
        monitor.close()

    async with await asyncio.start_unix_server(serve, path):
        shared = await SharedMonitor.connect(path)
        async with shared.together() as one:
            other = asyncio.ensure_future(ask_as_others_do())
            await waits.wait()
            await one.do("getfd")
            await one.do("nbd-server-start")
        await shared.do("query-block")
        await other
    commands = [each for each in order if each != "qmp_capabilities"]
    assert commands == ["getfd", "nbd-server-start", "of others", "query-block"]
