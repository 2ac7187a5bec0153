import io
import json

import pytest

from charts_py.cli import main


@pytest.fixture
def convert(tmp_path, monkeypatch, capsys):
    def run(text):
        monkeypatch.chdir(tmp_path)
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(text.encode())))
        return main(["code-quality"]), capsys.readouterr()

    return run


REFUSED = {
    "object": "Service shop/web",
    "clusters": ["lab/east"],
    "effect": "refused by the API server",
    "words": "spec.clusterIP is immutable",
    "risks": [],
    "cause_lines": [{"file": "fleet/lab.yaml", "line": 7}],
}


@pytest.mark.parametrize(
    ("output", "rule", "path", "line"),
    [
        ({"verdicts": [REFUSED, REFUSED]}, "update-refused", "fleet/lab.yaml", 7),
        (
            {"problems": [{"file": "./fleet/lab.yaml", "line": 4, "message": "bad"}]},
            "invalid-fleet",
            "fleet/lab.yaml",
            4,
        ),
        ({"unusable": [], "findings": [], "differences": [{}]}, "out-of-date", "fleet", 1),
        ({"error": "Git failed"}, "failed", "fleet", 1),
    ],
)
def test_each_kind_of_failure_becomes_one_blocker(convert, output, rule, path, line):
    (issue,) = json.loads(convert(json.dumps(output))[1].out)
    assert (issue["check_name"], issue["severity"]) == (rule, "blocker")
    assert issue["location"] == {"path": path, "lines": {"begin": line}}


def test_unevaluated_files_and_risks_of_the_whole_change_become_issues(convert):
    risk = {"rule": "manifests-outdated", "severity": "danger", "consequence": "stale", "fix": "run synth"}
    unevaluated = {"file": "fleet/app/main.py", "application": "", "reason": "not run", "remedy": "run it"}
    output = {"verdicts": [], "risks": [risk], "not_evaluated": [unevaluated]}
    issues = json.loads(convert(json.dumps(output))[1].out)
    assert [(issue["check_name"], issue["severity"], issue["location"]["path"]) for issue in issues] == [
        ("manifests-outdated", "critical", "fleet"),
        ("not-evaluated", "critical", "fleet/app/main.py"),
    ]


@pytest.mark.parametrize("text", ["", "[]", "{}", "3 objects", '{"verdicts": [1]}', '{"problems": ["a"]}'])
def test_other_input_is_rejected_instead_of_giving_an_empty_report(convert, text):
    code, output = convert(text)
    assert (code, output.out) == (2, "")
    assert "is not the --json output" in output.err
