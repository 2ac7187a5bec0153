import argparse

import pytest

from bench import report_file
from bench.cli import Benchmark, positive_int
from bench.measure import MeasureError
from bench.verdict import Section, Verdict


def test_positive_int_rejects_zero_negative_and_non_integer_values():
    assert positive_int("12") == 12
    for invalid in ("0", "-1", "1.5", "many", ""):
        with pytest.raises(argparse.ArgumentTypeError, match="at least 1"):
            positive_int(invalid)


@pytest.mark.parametrize(("error", "code"), [(KeyboardInterrupt(), 130), (MeasureError("no line"), 1)])
def test_partial_report_is_printed_after_an_error_and_saved_only_with_write(tmp_path, capsys, error, code):
    def measure(_options):
        yield "first\n"
        raise error

    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    assert benchmark.main(measure, []) == code
    assert (benchmark.read_report(), capsys.readouterr().out) == ("", "first\n")
    assert benchmark.main(measure, ["--write"]) == code
    assert benchmark.read_report() == "first\n"


def test_section_for_contributors_goes_to_the_terminal_and_keeps_its_limit(tmp_path, capsys):
    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    verdicts = [Verdict("no slower than before", False, "twice as long")]
    section = Section(title="one", paragraphs=["3 s"], verdicts=verdicts, is_in_report=False)
    parts = {"one": lambda _start: iter([(section, "now")])}

    assert (
        benchmark.main(lambda options: benchmark.run_parts(options, "# Head", parts=parts), ["--write"]) == 1
    )
    assert benchmark.read_report() == "# Head\n"
    assert "3 s" in capsys.readouterr().err


def test_missed_limit_fails_the_run_after_the_whole_report_is_written(tmp_path, capsys):
    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    section = Section(title="one", paragraphs=["3 s"], verdicts=[Verdict("under 2 s", False, "3 s")])
    later = Section(title="two", paragraphs=["1 s"], verdicts=[Verdict("under 5 s", True, "1 s")])
    parts = {"one": lambda _start: iter([(section, "now")]), "two": lambda _start: iter([(later, "now")])}

    def measure(options):
        return benchmark.run_parts(options, "# Head", parts=parts)

    assert benchmark.main(measure, ["--write"]) == 1
    assert capsys.readouterr().err.splitlines() == [
        "MISSED: under 2 s: 3 s",
        "reached: under 5 s: 1 s",
        f"python -m bench.{tmp_path.name}: missed: under 2 s",
    ]
    assert report_file.parse_sections(benchmark.read_report()) == {"one": "now\n\n3 s", "two": "now\n\n1 s"}

    del parts["one"]
    assert benchmark.main(measure, []) == 0


def test_measuring_one_part_keeps_the_other_sections(tmp_path):
    benchmark = Benchmark(str(tmp_path / "__main__.py"), None)
    old = {"one": "old", "two": "old"}
    benchmark.report_path.write_text(report_file.render("# Head", sections=old))

    def fake_part(title):
        return lambda _start: iter([(Section(title=title, paragraphs=["new"]), "now")])

    def measure(options):
        parts = {"one": fake_part("one"), "two": None, "three": fake_part("three")}
        return benchmark.run_parts(options, "# Head", parts=parts)

    assert benchmark.main(measure, ["--write"]) == 0
    expected = {"one": "now\n\nnew", "two": "old", "three": "now\n\nnew"}
    assert list(report_file.parse_sections(benchmark.read_report()).items()) == list(expected.items())
