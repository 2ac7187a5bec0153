from datetime import date

import pytest

from dwcp_runtime.api.auth.token_directory import TokenDirectory
from dwcp_runtime.api.auth.tokens import Role, issue_token
from tests.fakes.mounted_volume import update_volume

READER, ADMIN = issue_token("ci", Role.READER).line, issue_token("ann", Role.ADMIN).line


def test_added_or_revoked_token_takes_effect_on_refresh(tmp_path):
    update_volume(tmp_path, {"ci": READER})
    directory = TokenDirectory(tmp_path)
    assert set(directory.records) == {"ci"}
    update_volume(tmp_path, {"ci": READER, "ann": ADMIN})
    directory.refresh()
    assert {name: record.role for name, record in directory.records.items()} == {
        "ci": Role.READER,
        "ann": Role.ADMIN,
    }
    update_volume(tmp_path, {"ann": ADMIN})
    directory.refresh()
    assert set(directory.records) == {"ann"}
    update_volume(tmp_path, {})
    directory.refresh()
    assert not directory.records


def test_invalid_file_is_skipped_without_logging_its_content(tmp_path, caplog):
    (tmp_path / "bad").write_text("reader novacron.bad.in-plain-text")
    (tmp_path / "No.Name").write_text(READER)
    (tmp_path / "ci").write_text(READER)
    assert set(TokenDirectory(tmp_path).records) == {"ci"}
    log_text = " ".join(str(vars(record)) for record in caplog.records)
    assert "caller-left-out" in log_text
    assert "in-plain-text" not in log_text


@pytest.mark.parametrize("text", ["{line}\r\n", "\n{line}\n\n", "\ufeff{line}\r\n"])
def test_file_with_crlf_blank_lines_or_bom_is_accepted(tmp_path, text):
    (tmp_path / "ci").write_bytes(text.format(line=READER).encode())
    assert set(TokenDirectory(tmp_path).records) == {"ci"}


def test_missing_directory_has_no_tokens_until_it_appears(tmp_path):
    directory = TokenDirectory(tmp_path / "later")
    assert not directory.records
    (tmp_path / "later").mkdir()
    (tmp_path / "later" / "ci").write_text(READER)
    directory.refresh()
    assert set(directory.records) == {"ci"}


def test_expiring_and_expired_tokens_are_logged_once_a_day(tmp_path, caplog):
    last_days = {"ended": date(2030, 1, 9), "soon": date(2030, 1, 23), "later": date(2030, 1, 24)}
    for name, until in last_days.items():
        (tmp_path / name).write_text(issue_token(name, Role.READER, until).line)
    (tmp_path / "never").write_text(READER)
    today = date(2030, 1, 10)
    directory = TokenDirectory(tmp_path, lambda: today)
    directory.refresh()

    def take_warnings():
        events = [(each.getMessage(), vars(each)["dwcp_fields"].get("name", "")) for each in caplog.records]
        caplog.clear()
        return [each for each in events if each[0] != "callers-read"]

    assert take_warnings() == [("caller-ended", "ended"), ("caller-ends-soon", "soon")]
    today = date(2030, 1, 11)
    directory.refresh()
    directory.refresh()
    assert take_warnings() == [
        ("caller-ended", "ended"),
        ("caller-ends-soon", "later"),
        ("caller-ends-soon", "soon"),
    ]
