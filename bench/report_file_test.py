from pathlib import Path

import pytest

from bench import report_file


def test_failed_write_leaves_the_old_report_intact(tmp_path, monkeypatch):
    report = tmp_path / "page.md"
    report.write_text("old")
    report_file.write(report, "new")
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("page.md", "new")]
    write_text = Path.write_text

    def fail(self, text):
        write_text(self, text[:1])
        raise OSError("full")

    monkeypatch.setattr(Path, "write_text", fail)
    with pytest.raises(OSError, match="full"):
        report_file.write(report, "newer")
    assert report.read_text() == "new"


def test_sections_round_trip():
    sections = {"one": "- a\n- b\n\n### part\n\n| c |", "two": "d"}
    assert report_file.parse_sections(report_file.render("# head", "about", sections=sections)) == sections
