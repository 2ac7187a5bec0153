from dataclasses import replace

import pytest

from tests.acp import __main__ as command
from tests.acp.results_page import render
from tests.acp.trial import TrialResult

PARTITION = TrialResult(
    name="3|2 partition", new_leader_s=1.3, unavailable_s=1.24, healthy_s=7.6, operations=2571, unknown=113
)


def test_results_have_a_row_per_trial_and_a_dash_if_no_leader_was_lost():
    text = render([PARTITION, replace(PARTITION, name="a disk is lost", new_leader_s=None)], "today, here.")
    rows = [[cell.strip() for cell in line.split(" | ")] for line in text.splitlines() if line[:2] == "| "]
    assert [len(row) for row in rows] == [6, 6, 6]
    assert "| 1.30 s" in text and "| -" in text
    assert "today, here." in text


@pytest.mark.parametrize("filter_args", [["--short"], ["--only", "disk"]])
def test_write_is_rejected_for_a_partial_run(filter_args, capsys):
    with pytest.raises(SystemExit):
        command.main(["--write", *filter_args])
    assert "--write needs every trial" in capsys.readouterr().err
