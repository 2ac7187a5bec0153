"""Standard streams that callers have closed, or that take nothing: with real processes."""

import json
import os
import subprocess
import sys
from pathlib import Path

import pytest

from dwcp_runtime.cli.shared import console

NOBODY = "127.0.0.1:1/x"


def closed(*numbers):
    def close():
        for number in numbers:
            os.close(number)

    return close


def run(*command, **how):
    words = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", *command]
    streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE, **how}
    return subprocess.run(words, timeout=60, **streams)


@pytest.fixture
def source(tmp_path):
    path = tmp_path / "disk.img"
    path.write_bytes(b"disk")
    return str(path)


def send(source, **how):
    return run("send", source, NOBODY, "--insecure", "--patience", "0", "--json", **how)


def test_a_full_standard_output_changes_no_exit_code_and_is_told(source):
    with Path("/dev/full").open("wb") as full:
        done = send(source, stdout=full)
    assert done.returncode == 3
    assert b"Traceback" not in done.stderr
    assert b"could not write the result to standard output" in done.stderr


@pytest.mark.parametrize("numbers", [(1,), (0, 1, 2)])
def test_closed_standard_streams_change_no_exit_code(source, numbers):
    done = send(source, preexec_fn=closed(*numbers))
    assert done.returncode == 3
    assert b"Traceback" not in done.stderr


def test_a_name_that_the_locale_cannot_write_is_escaped_and_what_follows_is_still_printed():
    words = (
        "from dwcp_runtime.cli import say; say.open_streams(); print(say.out('\\u2713.img')); say.out('next')"
    )
    environment = {**os.environ, "PYTHONIOENCODING": "latin-1"}
    done = subprocess.run([sys.executable, "-c", words], env=environment, capture_output=True, timeout=60)
    assert done.stdout.splitlines() == [rb"\u2713.img", b"True", b"next"]


def test_a_reader_of_errors_that_is_gone_changes_no_exit_code(source):
    reading, writing = os.pipe()
    os.close(reading)
    with os.fdopen(writing, "wb") as gone:
        assert send(source, stderr=gone).returncode == 3


@pytest.mark.parametrize("count", [0, 1, 1000, 2001])
def test_a_list_that_is_printed_in_pieces_is_the_same_json(capsys, count):
    changes = [{"name": f"ü\udcff{number}"} for number in range(count)]
    console.outcome({"files": count, "changes": iter(changes), "left": []})
    assert capsys.readouterr().out == json.dumps({"files": count, "changes": changes, "left": []}) + "\n"
