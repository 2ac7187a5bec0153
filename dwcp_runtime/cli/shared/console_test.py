"""Tests with real processes whose standard streams are closed or cannot be written."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.cli.shared import console

UNREACHABLE_TARGET = "127.0.0.1:1/x"


def closing_descriptors(*numbers):
    def close():
        for number in numbers:
            os.close(number)

    return close


def run(*command, **options):
    argv = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", *command]
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **options}
    return subprocess.run(argv, timeout=60, **streams)


@pytest.fixture
def source(tmp_path):
    path = tmp_path / "disk.img"
    path.write_bytes(b"disk")
    return str(path)


def send(source, **options):
    return run("send", source, UNREACHABLE_TARGET, "--insecure", "--patience", "0", "--json", **options)


def test_full_standard_output_is_reported_and_does_not_change_exit_code(source):
    with Path("/dev/full").open("wb") as full:
        result = send(source, stdout=full)
    assert result.returncode == 3
    assert b"Traceback" not in result.stderr
    assert b"could not write the result to standard output" in result.stderr


@pytest.mark.parametrize("numbers", [(1,), (0, 1, 2)])
def test_closed_standard_streams_do_not_change_exit_code(source, numbers):
    result = send(source, preexec_fn=closing_descriptors(*numbers))
    assert result.returncode == 3
    assert b"Traceback" not in result.stderr


def test_character_that_the_locale_cannot_encode_is_escaped_and_output_continues():
    script = (
        "from dwcp_runtime.cli.shared import console; console.open_streams(); "
        "print(console.out('\\u2713.img')); console.out('next')"
    )
    environment = {**os.environ, "PYTHONIOENCODING": "latin-1"}
    result = subprocess.run([sys.executable, "-c", script], env=environment, capture_output=True, timeout=60)
    assert result.stdout.splitlines() == [rb"\u2713.img", b"True", b"next"]


def test_broken_standard_error_pipe_does_not_change_exit_code(source):
    read_fd, write_fd = os.pipe()
    os.close(read_fd)
    with os.fdopen(write_fd, "wb") as broken_pipe:
        assert send(source, stderr=broken_pipe).returncode == 3


@pytest.mark.parametrize("count", [0, 1, 1000, 2001])
def test_list_printed_in_chunks_equals_json_dumps(capsys, count):
    changes = [{"name": f"ü\udcff{number}"} for number in range(count)]
    console.print_json({"files": count, "changes": iter(changes), "left": []})
    assert capsys.readouterr().out == json.dumps({"files": count, "changes": changes, "left": []}) + "\n"
