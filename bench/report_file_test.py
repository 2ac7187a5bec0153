from pathlib import Path

import pytest

from bench import report_file


def test_a_page_is_replaced_whole_or_not_at_all(tmp_path, monkeypatch):
    page = tmp_path / "page.md"
    page.write_text("old")
    report_file.write(page, "new")
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("page.md", "new")]
    whole = Path.write_text

    def fail(self, text):
        whole(self, text[:1])
        raise OSError("full")

    monkeypatch.setattr(Path, "write_text", fail)
    with pytest.raises(OSError, match="full"):
        report_file.write(page, "newer")
    assert page.read_text() == "new"


def test_sections_are_read_back_as_they_were_written():
    sections = {"one": "- a\n- b\n\n### part\n\n| c |", "two": "d"}
    assert report_file.sections(report_file.text("# head", "about", sections=sections)) == sections
