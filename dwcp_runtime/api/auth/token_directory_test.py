from datetime import date

import pytest

from dwcp_runtime.api.auth.token_directory import TokenFolder
from dwcp_runtime.api.auth.tokens import Role, make
from tests.fakes.mounted_volume import publish

READER, ADMIN = make("ci", Role.READER).line, make("ann", Role.ADMIN).line


def test_a_token_that_is_added_or_taken_away_counts_at_the_next_look(tmp_path):
    publish(tmp_path, {"ci": READER})
    folder = TokenFolder(tmp_path)
    assert set(folder.known) == {"ci"}
    publish(tmp_path, {"ci": READER, "ann": ADMIN})
    folder.refresh()
    assert {name: kept.role for name, kept in folder.known.items()} == {"ci": Role.READER, "ann": Role.ADMIN}
    publish(tmp_path, {"ann": ADMIN})
    folder.refresh()
    assert set(folder.known) == {"ann"}


def test_a_line_that_cannot_be_used_lets_nobody_in_keeps_nobody_out_and_is_not_logged(tmp_path, caplog):
    (tmp_path / "bad").write_text("reader novacron.bad.in-plain-text")
    (tmp_path / "No.Name").write_text(READER)
    (tmp_path / "ci").write_text(READER)
    assert set(TokenFolder(tmp_path).known) == {"ci"}
    told = " ".join(str(vars(record)) for record in caplog.records)
    assert "caller-left-out" in told
    assert "in-plain-text" not in told


@pytest.mark.parametrize("text", ["{line}\r\n", "\n{line}\n\n", "\ufeff{line}\r\n"])
def test_a_file_that_an_editor_of_windows_wrote_lets_in(tmp_path, text):
    (tmp_path / "ci").write_bytes(text.format(line=READER).encode())
    assert set(TokenFolder(tmp_path).known) == {"ci"}


def test_without_a_secret_there_is_no_token_until_it_comes(tmp_path):
    folder = TokenFolder(tmp_path / "later")
    assert not folder.known
    (tmp_path / "later").mkdir()
    (tmp_path / "later" / "ci").write_text(READER)
    folder.refresh()
    assert set(folder.known) == {"ci"}


def test_the_log_tells_once_a_day_of_tokens_that_end_soon_and_of_those_that_have(tmp_path, caplog):
    ends = {"ended": date(2030, 1, 9), "soon": date(2030, 1, 23), "later": date(2030, 1, 24)}
    for name, until in ends.items():
        (tmp_path / name).write_text(make(name, Role.READER, until).line)
    (tmp_path / "never").write_text(READER)
    today = date(2030, 1, 10)
    folder = TokenFolder(tmp_path, lambda: today)
    folder.refresh()

    def told():
        found = [(each.getMessage(), vars(each)["dwcp_fields"].get("name", "")) for each in caplog.records]
        caplog.clear()
        return [each for each in found if each[0] != "callers-read"]

    assert told() == [("caller-ended", "ended"), ("caller-ends-soon", "soon")]
    today = date(2030, 1, 11)
    folder.refresh()
    folder.refresh()
    assert told() == [("caller-ended", "ended"), ("caller-ends-soon", "later"), ("caller-ends-soon", "soon")]
