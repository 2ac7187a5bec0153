from bench.table import markdown, spread


def test_pipe_in_a_cell_is_escaped() -> None:
    assert markdown(["tool"], [["zstd | ssh"]]).splitlines()[2] == r"| zstd \| ssh |"


def test_spread_shows_the_median_and_the_range() -> None:
    assert spread([9.0, 1.0, 2.0]) == "2.00 s (1.00-9.00)"
    assert spread([9.0]) == "9.00 s"
