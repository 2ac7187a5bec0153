import signal
import subprocess
import sys

import pytest


@pytest.mark.slow
def test_json_mode_keeps_other_messages_off_standard_output(tmp_path):
    argv = ["receive", str(tmp_path), "--insecure", "--listen", "127.0.0.1:0", "--json"]
    command = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", *argv]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as receiver:
        assert receiver.stderr.readline().startswith("listening on 127.0.0.1:")
        receiver.send_signal(signal.SIGTERM)
        assert receiver.communicate(timeout=60) == ("", "")


@pytest.mark.slow
def test_index_warning_names_the_disk_image(tmp_path):
    (tmp_path / "disk.img").write_bytes(bytes(range(256)) * 1000)
    (tmp_path / ".dwcp").mkdir()
    # A file in place of the directory prevents the index from being written.
    (tmp_path / ".dwcp/inventory").write_bytes(b"")
    argv = [sys.executable, "-m", "dwcp_runtime.cli.dwcp", "receive", str(tmp_path), "--insecure"]
    receiver = subprocess.Popen(
        [*argv, "--listen", "127.0.0.1:0"], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True
    )
    try:
        assert f"image-not-indexed path={tmp_path}/disk.img error=" in receiver.stderr.readline()
    finally:
        receiver.terminate()
        receiver.communicate(timeout=60)
