"""The current `dwcp` resumes released transfers, reuses released indexes, and works with a released peer."""

import json
import os
import subprocess
import sys
import time
from pathlib import Path

import pytest

from tests.released.data import BLOCK, released_dwcp, relocate_index, relocate_journal, unpack
from tests.released.public import free_ports, running

CURRENT = (str(Path(sys.executable).parent / "dwcp"),)


@pytest.fixture
def data(tmp_path):
    return unpack("transfers", tmp_path.resolve())


@pytest.fixture
def released(tmp_path):
    """The command that runs the released `dwcp` with its own modules."""
    return released_dwcp("dwcp", tmp_path / "released")


@pytest.fixture
def receive():
    """A function that returns an address, and a context in which a receiver listens on it.

    The context does not wait for the receiver, because a sender retries until it can connect.
    """

    def start(directory, dwcp=CURRENT):
        (host,) = free_ports(1)
        return host, running([*dwcp, "receive", str(directory), "--insecure", "--listen", host], lambda: None)

    return start


def send(source, target, *options, dwcp=CURRENT):
    """Send a file, and return the sender's JSON report."""
    command = [*dwcp, "send", str(source), target, "--insecure", "--json", *options]
    result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 0, result.stderr
    return json.loads(result.stdout)


@pytest.mark.slow
def test_released_partial_transfer_resumes_and_sends_only_the_rest(data, receive):
    source = data / "sent/half.img"
    (journal,) = (data / "received/.dwcp/incoming").glob("*.journal")
    relocate_journal(journal, source, "vm42/half.img")
    host, receiver = receive(data / "received")
    with receiver:
        sent = send(source, f"{host}/vm42/half.img", "--level", "0")
    assert (data / "received/vm42/half.img").read_bytes() == source.read_bytes()
    assert sent["resumed"] >= 2 * BLOCK
    assert sent["wire"] < source.stat().st_size - sent["resumed"] + BLOCK // 10


@pytest.mark.slow
def test_file_completed_by_the_release_is_not_sent_again(data, receive):
    source = data / "sent/whole.img"
    (journal,) = (data / "received/.dwcp/incoming").glob("*.done")
    relocate_journal(journal, source, "vm42/whole.img")
    host, receiver = receive(data / "received")
    with receiver:
        assert send(source, f"{host}/vm42/whole.img")["wire"] == 0


@pytest.mark.slow
def test_released_page_index_is_reused_to_send_only_changed_pages(data, receive):
    image, state = data / "received/vm42/whole.img", data / "received/.dwcp/inventory"
    (index,) = state.glob("*.pages")
    index = relocate_index(index, image)
    # If the receiver had to read the image again, it would replace the index with a new file.
    os.link(index, data / "index")
    other, new = data / "other.img", data / "new.img"
    other.write_bytes(os.urandom(4096))
    new.write_bytes(image.read_bytes().replace(b"whol007", b"changed"))
    host, receiver = receive(data / "received")
    with receiver:
        send(other, f"{host}/other.img")
        # The receiver loads the existing indexes before it creates its first one.
        while len(list(state.glob("*.pages"))) < 2:
            time.sleep(0.01)
        sent = send(new, f"{host}/new.img")
        assert index.samefile(data / "index")
        named = send(new, f"{host}/named.img", "--baseline", str(data / "sent/whole.img"))
    assert (data / "received/new.img").read_bytes() == new.read_bytes()
    assert sent["blocks"] == {"pages": 1}
    assert named["baseline_used"]


@pytest.mark.slow
def test_get_from_a_released_receiver_asks_for_an_upgrade(data, released, receive):
    host, receiver = receive(data / "sent", released)
    with receiver:
        command = [*CURRENT, "get", f"{host}/half.img", str(data / "got"), "--insecure"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert result.returncode == 7
    assert "upgrade NovaCron there" in result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("sender", ["released", "today"])
def test_released_and_current_versions_transfer_files_in_both_directions(
    data, released, receive, tmp_path, sender
):
    old, new = data / "sent/half.img", data / "new.img"
    new.write_bytes(old.read_bytes().replace(b"half007", b"changed"))
    sending_dwcp, receiving_dwcp = (released, CURRENT) if sender == "released" else (CURRENT, released)
    host, receiver = receive(tmp_path / "there", receiving_dwcp)
    with receiver:
        send(old, f"{host}/old.img", dwcp=sending_dwcp)
        sent = send(new, f"{host}/new.img", "--baseline", str(old), dwcp=sending_dwcp)
    assert (tmp_path / "there/new.img").read_bytes() == new.read_bytes()
    assert sent["baseline_used"]


@pytest.mark.slow
@pytest.mark.parametrize(
    "argv",
    [
        ["send", "-", "{}/x", "--command", "echo x"],
        ["send", "--dry-run", "{sent}", "{}/x"],
        ["send", "-a", "--delete", "{sent}", "{}/x"],
        ["send", "--in-place", "{sent}/half.img", "{}/x"],
        ["ls", "{}"],
        ["rm", "{}/x"],
        ["check", "{sent}", "{}/x"],
        ["get", "-a", "{}/x", "{sent}"],
    ],
    ids=" ".join,
)
def test_feature_that_a_released_receiver_lacks_is_refused_before_sending(
    data, released, receive, tmp_path, argv
):
    host, receiver = receive(tmp_path / "there", released)
    with receiver:
        filled = [word.replace("{}", host).replace("{sent}", str(data / "sent")) for word in argv]
        command = [*CURRENT, *filled, "--insecure"]
        result = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
        assert result.returncode == 7, result.stderr
        assert "upgrade" in result.stderr
    assert [path.name for path in (tmp_path / "there").iterdir()] == [".dwcp"]
    assert not list((tmp_path / "there/.dwcp").rglob("*.part"))


@pytest.mark.slow
def test_directory_is_sent_to_a_released_receiver_file_by_file(data, released, receive, tmp_path):
    host, receiver = receive(tmp_path / "there", released)
    with receiver:
        sent = send(data / "sent", f"{host}/copy")
    names = {path.name for path in (data / "sent").iterdir()}
    assert sent["files"] == len(names)
    for name in names:
        assert (tmp_path / "there/copy" / name).read_bytes() == (data / "sent" / name).read_bytes()
