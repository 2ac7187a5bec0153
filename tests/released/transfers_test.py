"""The current `dwcp` resumes released transfers, reuses released indexes, and works with the last release."""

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
    """The command that runs the last release's `dwcp` with its own modules."""
    return released_dwcp("v3_7_0/dwcp", tmp_path / "released")


@pytest.fixture
def receive():
    """A function that returns an address, and a context in which a receiver listens on it.

    The context does not wait for the receiver, because a sender retries until it can connect.
    """

    def start(directory, dwcp=CURRENT, *options):
        (host,) = free_ports(1)
        command = [*dwcp, "receive", str(directory), "--insecure", "--listen", host, *options]
        return host, running(command, lambda: None)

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
@pytest.mark.parametrize("client", ["released", "today"])
def test_released_and_current_versions_mirror_directories_in_both_directions(
    released, receive, tmp_path, client
):
    source, copy = tmp_path / "source", tmp_path / "copy"
    (source / "sub").mkdir(parents=True)
    for name in ("kept", "sub/removed"):
        (source / name).write_text(name)
    client_dwcp, receiving_dwcp = (released, CURRENT) if client == "released" else (CURRENT, released)
    host, receiver = receive(tmp_path / "there", receiving_dwcp, "--readable")
    with receiver:
        send(f"{source}/", f"{host}/mirror", "-a", "--delete", dwcp=client_dwcp)
        (source / "sub/removed").rename(source / "sub/added")
        send(f"{source}/", f"{host}/mirror", "-a", "--delete", dwcp=client_dwcp)
        command = [*client_dwcp, "get", "-a", f"{host}/mirror/", str(copy), "--insecure"]
        subprocess.run(command, timeout=60, check=True)
    files = {str(path.relative_to(copy)): path.read_text() for path in copy.glob("**/*") if path.is_file()}
    assert files == {"kept": "kept", "sub/added": "sub/removed"}
