from charts_py.fleet.problem import (
    MAX_SHOWN_PROBLEMS,
    FleetError,
    SourceFile,
    file_problem,
    format_path,
    problem_json,
    quoted,
    with_excerpt,
)
from charts_py.inputs.positions import Mark

SOURCE = SourceFile(file="fleet/production.yaml", lines=("regions:", "  - api: {minReplcas: 3}"))
MISSPELLED = SOURCE.problem(
    Mark(2, 11),
    ("regions", 0, "api", "minReplcas"),
    "unknown key",
    found="minReplcas",
    allowed=("minReplicas", "maxReplicas"),
    nearest="minReplicas",
)


def test_problem_renders_position_remedy_and_source_line_with_caret() -> None:
    assert with_excerpt(MISSPELLED) == (
        "fleet/production.yaml:2:11: regions[0].api.minReplcas: unknown key; did you mean minReplicas? "
        "allowed: minReplicas, maxReplicas\n"
        "      - api: {minReplcas: 3}\n"
        "              ^"
    )


def test_problem_about_whole_file_has_no_position() -> None:
    problem = file_problem("fleet/a.yaml", "empty")
    assert with_excerpt(problem) == "fleet/a.yaml: empty"
    assert problem_json(problem) == {"file": "fleet/a.yaml", "message": "empty"}


def test_problem_json_contains_all_fields_of_text_form() -> None:
    assert problem_json(MISSPELLED) == {
        "file": "fleet/production.yaml",
        "line": 2,
        "column": 11,
        "path": "regions[0].api.minReplcas",
        "message": "unknown key",
        "found": "minReplcas",
        "allowed": ["minReplicas", "maxReplicas"],
        "nearest": "minReplicas",
    }


def test_problems_are_sorted_by_file_and_position() -> None:
    positions = [("b", 1, 1), ("a", 10, 1), ("a", 9, 7), ("a", 9, 2)]
    error = FleetError(file_problem(f, "m", line=n, column=c) for f, n, c in positions)
    assert [(p.location.file, p.location.line, p.location.column) for p in error.problems] == sorted(
        positions
    )


def test_excess_problems_are_truncated_and_counted() -> None:
    error = FleetError(file_problem("a", "m", line=n, column=1) for n in range(1, 1001))
    assert str(error).endswith(f"\n1000 problems; the first {MAX_SHOWN_PROBLEMS} are shown")
    assert error.to_json()["count"] == 1000
    assert len(error.to_json()["problems"]) == MAX_SHOWN_PROBLEMS


def test_long_source_line_is_truncated_around_column() -> None:
    source = SourceFile(file="a", lines=("x" * 5000 + "HERE" + "y" * 5000,))
    _, line, caret = with_excerpt(source.problem(Mark(1, 5001), (), "m")).split("\n")
    assert len(line) < 120
    assert line[caret.index("^") :].startswith("HERE")


def test_control_characters_from_file_are_not_rendered() -> None:
    source = SourceFile(file="a", lines=("\x1b[31mred",))
    text = with_excerpt(source.problem(Mark(1, 1), ("\x1b[2J",), "m", found=quoted("\x1b]0;x\x07")))
    assert "\x1b" not in text
    assert "\x07" not in text


def test_format_path_quotes_keys_with_special_characters() -> None:
    assert format_path(("regions", 0, "api", "a b")) == 'regions[0].api["a b"]'
