from bench.operator.report import Cell, quantile, verdicts


def cell(regions, **more):
    figures = {"edits_s": (0.02, 0.05), "idle_writes": 0, "memory_bytes": 50 << 20, "steady_s": 3.0}
    return Cell(regions=regions, **{**figures, **more})


def words(cells):
    return [verdict.word for verdict in verdicts(cells)]


def test_a_goal_counts_where_it_was_measured():
    assert words([cell(30), cell(300)]) == ["reached"] * 3
    assert words([cell(3)]) == ["no figure", "reached", "no figure"]
    assert words([cell(30, edits_s=(0.2,)), cell(300, memory_bytes=90 << 20)]) == ["LOST", "reached", "LOST"]


def test_the_99th_percentile_of_few_values_is_the_largest():
    assert quantile([3.0, 1.0, 2.0], 0.99) == 3.0
