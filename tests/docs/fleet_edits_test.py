"""The fleet edits and reverts of the manual pass the generated CI, with the waivers that their pages show."""

import json
import shutil

import pytest
import yaml

from charts_py import cli
from tests.docs.fleet_edits import procedures, shown
from tests.docs.tutorial import WAIVER_EXPIRY
from tests.repository import ROOT, git

PROCEDURES = procedures()
# The pipeline also passes --fetch, which needs the network to render the charts of the add-ons.
REVIEW = ["diff", "HEAD^", "--synth-check", "success", "--fail-on", "danger", "--json"]


def waivers_of(procedure):
    if not procedure.waivers:
        return []
    waivers = yaml.safe_load(shown(procedure.page, procedure.waivers))["waivers"]
    return [{**waiver, "expires": WAIVER_EXPIRY} for waiver in waivers]


def printed_waivers(procedure, report):
    """Return the report's waivers for the rules that the page names."""
    rules = procedure.printed_waivers.split()
    page = (ROOT / f"docs/{procedure.page}.md").read_text()
    assert all(f"`{rule}`" in page for rule in rules)
    waivers = []
    for suggestion in report["suggested_waivers"]:
        for waiver in yaml.safe_load(suggestion["yaml"])["waivers"]:
            if waiver["rule"] in rules:
                waivers.append({**waiver, "reason": "the manual says so", "expires": WAIVER_EXPIRY})
    return waivers


def review(capsys):
    code = cli.main(REVIEW)
    return code, json.loads(capsys.readouterr().out)


def commit(root, procedure, number, waivers, capsys):
    files = {"production.yaml": json.dumps(procedure.states[number])}
    if procedure.files:
        files.update(procedure.files[number])

    shutil.rmtree(root / "fleet", ignore_errors=True)
    for name, text in files.items():
        path = root / "fleet" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        is_fleet_file = "/" not in name
        path.write_text(json.dumps({**yaml.safe_load(text), "waivers": waivers}) if is_fleet_file else text)

    cleans_up = procedure.cleans_up and number == len(procedure.states) - 1
    code = cli.main(["synth", "--forget-removed"] if cleans_up else ["synth"])
    output = capsys.readouterr()
    assert code == 0, output.out + output.err
    git(root, "add", "--all")
    git(root, "commit", "--quiet", "--message=Follow the manual")


@pytest.mark.long(seconds=3)
@pytest.mark.parametrize("procedure", PROCEDURES.values(), ids=PROCEDURES)
def test_documented_edit_passes_the_review_with_the_documented_waivers(
    procedure, tmp_path, monkeypatch, capsys
):
    monkeypatch.chdir(tmp_path)
    git(tmp_path, "init", "--quiet", "--initial-branch=main")
    commit(tmp_path, procedure, 0, [], capsys)

    waivers = waivers_of(procedure)
    failures = []
    reported = set()
    for number in range(1, len(procedure.states)):
        commit(tmp_path, procedure, number, waivers, capsys)
        code, report = review(capsys)
        if code != 0 and procedure.printed_waivers and not waivers:
            waivers = printed_waivers(procedure, report)
            git(tmp_path, "reset", "--quiet", "--hard", "HEAD^")
            commit(tmp_path, procedure, number, waivers, capsys)
            code, report = review(capsys)
        if code != 0:
            failures.append(f"pull request {number}: {report['summary']}")
            failures += [suggestion["yaml"] for suggestion in report["suggested_waivers"]]
        for verdict in report["verdicts"]:
            reported.update(risk["rule"] for risk in verdict["risks"])

    assert not failures, "\n".join(failures)
    named = set(procedure.printed_waivers.split())
    assert named <= {waiver["rule"] for waiver in waivers}, "the page names a needless waiver"
    assert {waiver["rule"] for waiver in waivers} <= reported, "the page shows a needless waiver"
