"""`dwcp send` and `dwcp get` in shell pipelines, with standard input and output in place of a file."""

import asyncio
import shlex
import subprocess
import sys

import pytest

from tests.dwcp.processes import ROOT, receiving

DWCP = f"{shlex.quote(sys.executable)} -m dwcp_runtime.cli.dwcp"


async def shell(receiver, line):
    """Run a command line with bash, after substituting `{dwcp}` and `{host}`."""
    command = line.format(dwcp=DWCP, host=f"127.0.0.1:{receiver.port}")
    return await asyncio.to_thread(
        subprocess.run, ["bash", "-c", command], capture_output=True, timeout=60, cwd=ROOT, check=False
    )


@pytest.mark.slow
async def test_piped_data_survives_a_round_trip(tmp_path):
    async with receiving(tmp_path, "--readable") as receiver:
        sent = await shell(receiver, "seq 1000000 | {dwcp} send - {host}/dumps/numbers --insecure")
        assert sent.returncode == 0, sent.stderr
        downloaded = await shell(receiver, "{dwcp} get {host}/dumps/numbers - --insecure | sha256sum")
        expected = await shell(receiver, "seq 1000000 | sha256sum")
        assert downloaded.stdout == expected.stdout
        assert downloaded.stderr.startswith(b"dumps/numbers: "), downloaded.stderr


@pytest.mark.slow
async def test_failed_command_or_wrong_size_keeps_the_existing_file(tmp_path):
    (tmp_path / "dump").write_text("yesterday")
    async with receiving(tmp_path) as receiver:
        for command in ("echo half; exit 3", "(echo half; exit 3) | cat"):
            line = f"{{dwcp}} send - {{host}}/dump --insecure --command '{command}'"
            sent = await shell(receiver, line)
            assert sent.returncode == 6
            assert b"exit code 3; nothing was stored" in sent.stderr
        for content in ("four", "four and more"):
            sent = await shell(
                receiver, f"printf '{content}' | {{dwcp}} send - {{host}}/dump --insecure --size 5"
            )
            assert sent.returncode == 6
            assert f"read {len(content)} bytes, but --size is 5; nothing was stored" in sent.stderr.decode()
        assert (tmp_path / "dump").read_text() == "yesterday"
        sent = await shell(receiver, "printf 'fives' | {dwcp} send - {host}/dump --insecure --size 5")
        assert sent.returncode == 0, sent.stderr
    assert (tmp_path / "dump").read_text() == "fives"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("line", "code", "message"),
    [
        ("false | {dwcp} send - {host}/dump", 2, "--command"),
        ("head -c 20000000 /dev/urandom | {dwcp} send - {host}/dump", 2, "--size"),
        ("< /dev/null {dwcp} send - {host}/dump", 2, "--command"),
        ("{dwcp} send --archive <(false) {host}/dump", 2, "is a pipe"),
        ("{dwcp} send - {host}/dump --command 'false; echo cleaned up'", 6, "nothing was stored"),
        ("{dwcp} send - {host}/dump --command 'echo today' --dry-run", 2, "--dry-run"),
    ],
)
async def test_input_that_may_be_incomplete_keeps_the_existing_file(tmp_path, line, code, message):
    (tmp_path / "dump").write_text("yesterday")
    async with receiving(tmp_path) as receiver:
        sent = await shell(receiver, f"{line} --insecure")
    assert (sent.returncode, message in sent.stderr.decode()) == (code, True), sent.stderr
    assert (tmp_path / "dump").read_text() == "yesterday"


@pytest.mark.slow
async def test_file_on_standard_input_replaces_the_existing_file(tmp_path):
    (tmp_path / "dump").write_text("yesterday")
    (tmp_path / "new").write_text("today")
    async with receiving(tmp_path) as receiver:
        source = shlex.quote(str(tmp_path / "new"))
        sent = await shell(receiver, f"{{dwcp}} send - {{host}}/dump --insecure < {source}")
    assert (sent.returncode, (tmp_path / "dump").read_text()) == (0, "today"), sent.stderr
