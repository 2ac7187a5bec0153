import os
from types import SimpleNamespace

import pytest

from dwcp_runtime.cli.files.send import tell
from dwcp_runtime.cli.shared import exit_codes
from dwcp_runtime.transport.progress import Progress, State
from dwcp_runtime.transport.send.listing import Left
from tests.fakes.transfer_ends import image


def test_what_is_not_there_is_named_at_the_end_and_by_the_exit_code(tmp_path, receiver, dwcp):
    here, gone = tmp_path / "notes", tmp_path / "gone"
    here.mkdir()
    image(here / "good", 100)
    (here / "lost").symlink_to("nowhere")
    code, _, said = dwcp("send", here, gone, "{}/in")
    assert code == exit_codes.PARTIAL
    assert f"{here / 'lost'}: no such file" in said and f"{gone}: no such file" in said
    assert receiver.published().keys() == {"in/notes/good"}
    assert dwcp("send", gone, tmp_path / "away", "{}/in")[0] == exit_codes.BAD_INPUT


@pytest.mark.slow
def test_a_quiet_job_says_nothing_while_all_is_well(tmp_path, dwcp):
    here = tmp_path / "here"
    here.mkdir()
    image(here / "a", 100)
    # A hard link is no reason to write a mail each night.
    (here / "b").hardlink_to(here / "a")
    for words in (["-a", here], [here / "a"]):
        assert dwcp("send", "-q", *words, "{}/in/") == (0, [], "")
    assert dwcp("get", "-q", "{}/in/a", tmp_path / "got") == (0, [], "")
    os.mkfifo(tmp_path / "there/in/here/c")
    image(here / "c", 100)
    code, _, said = dwcp("send", "-aq", here, "{}/in/")
    assert (code, "here/c: a pipe" in said) == (exit_codes.PARTIAL, True)


def told(capsys, **facts):
    """What is told of a transfer that is done, as JSON, and the lines for people."""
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
    usual = {"left": [], "files": 4, "unchanged": 1, "unchanged_by_time": 0, "left_behind": {}, "changes": []}
    report = tell(SimpleNamespace(progress=lambda: done, **{**usual, **facts}))
    return report, capsys.readouterr().err.splitlines()


def test_a_name_with_control_characters_is_told_on_one_line_and_left_as_it_is_in_json(capsys):
    name = "a\nb\x1b[2J\udcff \u00e4"
    report, said = told(capsys, left=[Left(path=name, reason="gone")])
    assert said[0] == "dwcp: a\\nb\\x1b[2J\\xff \u00e4: gone"
    assert report["left"] == [{"path": name, "reason": "gone"}]


def test_what_was_left_out_is_not_called_whole(capsys):
    _, said = told(capsys, left=[Left(path="photos/a", reason="permission denied")])
    assert said[1].endswith("1 MiB sent in 2 s: complete and verified, except for the files listed above")
    _, (said,) = told(capsys)
    assert said.endswith("complete and verified; 4 files, 1 unchanged")
    report, (said,) = told(capsys, unchanged_by_time=2)
    assert report["unchanged_by_time"] == 2
    assert "because their size and modification time match (2 files; use --checksum" in said


def test_what_an_archive_does_not_carry_is_named_in_one_line_and_in_json(capsys):
    report, (said, _) = told(capsys, left_behind={"access control lists": 2, "capabilities": 1})
    assert said.endswith("could not preserve: access control lists (2 files), capabilities (1 file)")
    assert report["left_behind"] == {"access_control_lists": 2, "capabilities": 1}
