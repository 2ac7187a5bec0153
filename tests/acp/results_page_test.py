from dataclasses import replace

import pytest

from tests.acp import __main__ as command
from tests.acp.results_page import page
from tests.acp.trial import Measured

CUT = Measured(
    name="3|2 partition", new_leader_s=1.3, unavailable_s=1.24, healthy_s=7.6, operations=2571, unknown=113
)


def test_the_page_has_a_row_for_each_trial_and_a_dash_where_no_leader_was_lost():
    text = page([CUT, replace(CUT, name="a disk is lost", new_leader_s=None)], "today, here.")
    rows = [[cell.strip() for cell in line.split(" | ")] for line in text.splitlines() if line[:2] == "| "]
    assert [len(row) for row in rows] == [6, 6, 6]
    assert "| 1.30 s" in text and "| -" in text
    assert "today, here." in text


@pytest.mark.parametrize("part", [["--short"], ["--only", "disk"]])
def test_a_part_of_the_trials_replaces_no_page(part, capsys):
    with pytest.raises(SystemExit):
        command.main(["--write", *part])
    assert "--write needs every trial" in capsys.readouterr().err
