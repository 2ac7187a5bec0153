import signal
import subprocess
import sys

import pytest


@pytest.mark.slow
def test_under_json_nothing_else_is_on_standard_output(tmp_path):
    words = ["receive", str(tmp_path), "--insecure", "--listen", "127.0.0.1:0", "--json"]
    command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as receiver:
        assert receiver.stderr.readline().startswith("listening on 127.0.0.1:")
        receiver.send_signal(signal.SIGTERM)
        assert receiver.communicate(timeout=60) == ("", "")


@pytest.mark.slow
def test_a_warning_names_the_image_that_it_is_about(tmp_path):
    (tmp_path / "disk.img").write_bytes(bytes(range(256)) * 1000)
    (tmp_path / ".dwcp").mkdir()
    # No index can be written here.
    (tmp_path / ".dwcp/inventory").write_bytes(b"")
    words = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "receive", str(tmp_path), "--insecure"]
    receiver = subprocess.Popen(
        [*words, "--listen", "127.0.0.1:0"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    )
    try:
        assert f"image-not-indexed path={tmp_path}/disk.img error=" in receiver.stderr.readline()
    finally:
        receiver.terminate()
        receiver.communicate(timeout=60)
