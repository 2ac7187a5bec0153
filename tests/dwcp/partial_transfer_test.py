"""What a receiver has of files and folders that are not whole yet, and commands that meet a running one."""

import asyncio
import json
import signal

import pytest

from dwcp_runtime.transport.receive.journal import HEADER_SIZE, RECORD_SIZE
from tests.dwcp.processes import Sending, durable, receiving, start, until
from tests.fakes.transfer_ends import image


async def dwcp(*words):
    process = await start(*words, "--insecure")
    output, said = await asyncio.wait_for(process.communicate(), 60)
    return process.returncode, output.decode(), said.decode()


@pytest.mark.slow
async def test_what_has_half_arrived_is_listed_and_removed(tmp_path):
    disk = image(tmp_path / "disk.img", 16 << 20)
    async with receiving(tmp_path / "there", "--readable") as receiver:
        host, name = f"127.0.0.1:{receiver.port}", "vm/disk.img"
        # So slow that it still runs when the others have been started.
        sending = await Sending.start(disk, receiver.port, name, "--level", "0", "--rate", "4M")
        await until(lambda: durable(receiver.folder, name) > 1 << 20, "a mebibyte")
        code, _, said = await dwcp("rm", f"{host}/{name}")
        assert (code, "still being received" in said) == (2, True)
        sending.signal(signal.SIGINT)
        await sending.outcome()
        _, output, _ = await dwcp("ls", host, "--json")
        (found,) = json.loads(output)["arriving"]
        assert (found["name"], found["size"], found["durable"] > 0) == (name, 16 << 20, True)
        assert (await dwcp("rm", f"{host}/{name}"))[0] == 0
        assert [path.suffix for path in receiver.staged()] == []


@pytest.mark.slow
async def test_who_may_only_send_learns_and_removes_nothing(tmp_path):
    (tmp_path / "there").mkdir()
    (tmp_path / "there/x").touch()
    (tmp_path / "here").mkdir()
    async with receiving(tmp_path / "there") as receiver:
        host = f"127.0.0.1:{receiver.port}"
        for words in (
            ["ls", host],
            ["rm", f"{host}/x"],
            ["send", "--delete", str(tmp_path / "here"), f"{host}/y"],
        ):
            code, output, said = await dwcp(*words)
            assert (code, output, "--readable" in said) == (4, "", True), said
        assert receiver.visible() == {"x": 0}


@pytest.mark.slow
async def test_a_second_run_of_the_same_job_says_so_and_ends(tmp_path):
    disk = image(tmp_path / "disk.img", 16 << 20)
    async with receiving(tmp_path / "there") as receiver:
        words = ("send", str(disk), f"127.0.0.1:{receiver.port}/disk.img", "--once", "--level", "0")
        first = await start(*words, "--insecure", "--rate", "00:00-24:00=6M,1G")
        await until(lambda: durable(receiver.folder, "disk.img") > 1 << 20, "a mebibyte")
        code, _, said = await dwcp(*words, "--quiet")
        assert (code, f"process ID {first.pid}" in said) == (3, True), said
        assert first.returncode is None
        first.send_signal(signal.SIGINT)
        await first.communicate()
        assert (await dwcp(*words))[0] == 0


@pytest.mark.long(seconds=15)
async def test_a_folder_that_is_cut_within_its_small_files_goes_on_there(tmp_path):
    here = tmp_path / "here"
    here.mkdir()
    for number in range(60):
        image(here / str(number), 100_000, seed=number)
    async with receiving(tmp_path / "there") as receiver:

        def has_two_blocks():
            sizes = [path.stat().st_size for path in receiver.staged() if path.suffix == ".journal"]
            return max(sizes, default=0) >= HEADER_SIZE + 2 * RECORD_SIZE

        slow = await Sending.start(here, receiver.port, "copy", "--rate", "10M", "--level", "0")
        await until(has_two_blocks, "two blocks that are durable")
        slow.signal(signal.SIGINT)
        cut = await slow.outcome()
        assert cut.code == 130
        assert "run the command again to resume" in cut.said
        assert receiver.visible() == {}
        done = await (await Sending.start(here, receiver.port, "copy", "--level", "0")).outcome()
        assert done.code == 0
        assert done.report["resumed"] >= 2 << 20
        assert receiver.visible() == {f"copy/{number}": 100_000 for number in range(60)}
