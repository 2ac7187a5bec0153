import os
from types import SimpleNamespace

import pytest

from dwcp_runtime.cli.files.send_report import report_many
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.listing import SkippedEntry
from tests.fakes.transfer_ends import image


def test_missing_paths_are_listed_and_give_partial_exit_code(tmp_path, receiver, dwcp):
    local, missing = tmp_path / "notes", tmp_path / "gone"
    local.mkdir()
    image(local / "good", 100)
    (local / "lost").symlink_to("nowhere")
    code, _, stderr = dwcp("send", local, missing, "{}/in")
    assert code == exit_codes.PARTIAL
    assert f"{local / 'lost'}: no such file" in stderr and f"{missing}: no such file" in stderr
    assert receiver.received_files().keys() == {"in/notes/good"}
    assert dwcp("send", missing, tmp_path / "away", "{}/in")[0] == exit_codes.BAD_INPUT


@pytest.mark.slow
def test_quiet_prints_nothing_on_success(tmp_path, dwcp):
    local = tmp_path / "here"
    local.mkdir()
    image(local / "a", 100)
    # A hard link must not produce output, or a nightly job would send an email every time.
    (local / "b").hardlink_to(local / "a")
    for argv in (["-a", local], [local / "a"]):
        assert dwcp("send", "-q", *argv, "{}/in/") == (0, [], "")
    assert dwcp("get", "-q", "{}/in/a", tmp_path / "got") == (0, [], "")
    os.mkfifo(tmp_path / "there/in/here/c")
    image(local / "c", 100)
    code, _, stderr = dwcp("send", "-aq", local, "{}/in/")
    assert (code, "here/c: a pipe" in stderr) == (exit_codes.PARTIAL, True)


def report_for(capsys, **fields):
    """Return the JSON fields and the standard error lines for a completed transfer of several files."""
    done = Progress(
        transfer="",
        name="photos",
        peer="h:1",
        direction="out",
        state=State.DONE,
        size=3 << 20,
        wire=1 << 20,
        elapsed=2.0,
    )
    defaults = {
        "skipped": [],
        "files": 4,
        "unchanged": 1,
        "unchanged_by_time": 0,
        "changes": [],
    }
    report = report_many(SimpleNamespace(progress=lambda: done, **{**defaults, **fields}))
    return report, capsys.readouterr().err.splitlines()


def test_control_characters_in_names_are_escaped_in_text_but_kept_in_json(capsys):
    name = "a\nb\x1b[2J\udcff \u00e4"
    report, stderr = report_for(capsys, skipped=[SkippedEntry(path=name, reason="gone")])
    assert stderr[0] == "dwcp: a\\nb\\x1b[2J\\xff \u00e4: gone"
    assert report["left"] == [{"path": name, "reason": "gone"}]


def test_summary_mentions_skipped_and_unverified_files(capsys):
    _, stderr = report_for(capsys, skipped=[SkippedEntry(path="photos/a", reason="permission denied")])
    assert stderr[1].endswith("1 MiB sent in 2 s: complete and verified, except for the files listed above")
    _, (stderr,) = report_for(capsys)
    assert stderr.endswith("complete and verified; 4 files, 1 unchanged")
    report, (stderr,) = report_for(capsys, unchanged_by_time=2)
    assert report["unchanged_by_time"] == 2
    assert "because their size and modification time match (2 files; use --checksum" in stderr
