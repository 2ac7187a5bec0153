import json

import pytest

from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.review.model import NotEvaluated, OtherFile, Report
from charts_py.review.report.console import console_lines
from charts_py.review.report.formats import summary, to_html, to_json, unevaluated_groups
from charts_py.review.report.github_comment import MAX_COMMENT, markdown
from tests.fakes.reviewed_change import manifest, verdicts


def test_summary_counts_the_restarts_that_a_controller_performs():
    def objects(version):
        return [
            manifest("RedisCluster.redis.redis.opstreelabs.in", "cache", {"spec": {"env": [version]}}),
            manifest("ConfigMap", "settings", {"data": {"version": version}}),
        ]

    report = Report(verdicts=verdicts(objects("a"), objects("b")))
    assert summary(report) == "2 objects: 2 patched in place (1 then restarted by a controller)"


FORMATS = {
    "console": lambda report: "\n".join(text for _, text in console_lines(report)),
    "markdown": markdown,
    "json": lambda report: json.dumps(to_json(report)),
    "html": to_html,
}


@pytest.mark.parametrize("render", FORMATS.values(), ids=FORMATS)
def test_unevaluated_change_is_named_and_is_never_reported_as_no_change(render):
    entry = NotEvaluated(
        file="shop/values.yaml", application="shop-eu", reason="a plugin", remedy="commit it"
    )
    report = Report(not_evaluated=[entry], other_files=[OtherFile(path="README.md")])
    output = render(report).lower()
    assert all(part in output for part in ("not evaluated", entry.file, "shop-eu", "a plugin", "commit it"))
    assert "no manifest" not in output
    assert all(report.fails(severity) for severity in Severity)


@pytest.mark.parametrize("render", FORMATS.values(), ids=FORMATS)
def test_risk_of_the_whole_change_is_shown_and_fails_the_check_at_its_severity(render):
    report = Report(risks=[Finding(RiskRule.BUDGET_REMOVED, "the regions overlap", "rename one")])
    assert "regions overlap" in render(report)
    assert "nothing changes" not in render(report).lower()
    assert [report.fails(severity) for severity in (Severity.NOTICE, Severity.WARNING, Severity.DANGER)] == [
        True,
        True,
        False,
    ]


def test_many_unevaluated_changes_fit_in_a_comment():
    entries = [NotEvaluated(file=f"{n}.yaml", reason=f"reason {n}", remedy="fix it") for n in range(3000)]
    comment = markdown(Report(not_evaluated=entries))
    assert len(comment.encode()) <= MAX_COMMENT
    assert "3000 files not evaluated" in comment.replace(",", "")


def test_broken_source_is_listed_before_unavailable_ones():
    unavailable = NotEvaluated(file="a.yaml", reason="not in the cache", remedy="fetch it", needs_fetch=True)
    broken = NotEvaluated(file="z.yaml", reason="kustomize failed", remedy="fix the source")
    groups = unevaluated_groups(Report(not_evaluated=[unavailable, broken]))
    assert [group.files for group in groups] == [["z.yaml"], ["a.yaml"]]
