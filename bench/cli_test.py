import argparse

import pytest

from bench import report_file
from bench.cli import Benchmark, count
from bench.measure import MeasureError
from bench.verdict import Section


def test_a_count_is_one_or_more():
    assert count("12") == 12
    for wrong in ("0", "-1", "1.5", "many", ""):
        with pytest.raises(argparse.ArgumentTypeError, match="at least 1"):
            count(wrong)


@pytest.mark.parametrize(("error", "code"), [(KeyboardInterrupt(), 130), (MeasureError("no line"), 1)])
def test_what_was_measured_before_the_end_is_on_the_page_where_it_is_to_be(tmp_path, capsys, error, code):
    def measure(_options):
        yield "first\n"
        raise error

    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    assert benchmark.main(measure, []) == code
    assert (benchmark.before(), capsys.readouterr().out) == ("", "first\n")
    assert benchmark.main(measure, ["--write"]) == code
    assert benchmark.before() == "first\n"


def test_a_part_that_is_measured_alone_leaves_the_others_as_they_were(tmp_path):
    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    old = {"one": "old", "two": "old"}
    benchmark.page.write_text(report_file.text("# Head", sections=old))

    def measured(title):
        return lambda _start: iter([(Section(title=title, paragraphs=["new"]), "now")])

    def measure(options):
        parts = {"one": measured("one"), "two": None, "three": measured("three")}
        return benchmark.parts(options, "# Head", parts=parts)

    assert benchmark.main(measure, ["--write"]) == 0
    renewed = {"one": "now\n\nnew", "two": "old", "three": "now\n\nnew"}
    assert list(report_file.sections(benchmark.before()).items()) == list(renewed.items())
