from bench.operator.report import ScaleResult, quantile, verdicts


def scale_result(regions, **overrides):
    defaults = {"edits_s": (0.02, 0.05), "idle_writes": 0, "memory_bytes": 50 << 20, "steady_s": 3.0}
    return ScaleResult(regions=regions, **{**defaults, **overrides})


def labels(results):
    return [verdict.label for verdict in verdicts(results)]


def test_goal_has_a_verdict_only_if_its_region_count_was_measured():
    assert labels([scale_result(30), scale_result(300)]) == ["reached"] * 3
    assert labels([scale_result(3)]) == ["no result", "reached", "no result"]
    assert labels([scale_result(30, edits_s=(0.2,)), scale_result(300, memory_bytes=90 << 20)]) == [
        "MISSED",
        "reached",
        "MISSED",
    ]


def test_p99_of_a_few_values_is_the_maximum():
    assert quantile([3.0, 1.0, 2.0], 0.99) == 3.0
