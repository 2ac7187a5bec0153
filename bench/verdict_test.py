from bench.verdict import Verdict, format_verdicts


def test_missed_goal_and_failed_measurement_are_both_listed() -> None:
    assert format_verdicts([Verdict("80 % of it", False, "65 %")], ["3 members: no quorum"]).splitlines() == [
        "- **MISSED**: 80 % of it: 65 %.",
        "- **not measured**: 3 members: no quorum.",
    ]
