"""The fleet edits and reverts of the manual pass the generated CI, with the waivers that their pages name."""

import json
import shutil

import pytest
import yaml

from charts_py import cli
from tests.docs.fleet_edits import procedures
from tests.fakes.waivers import paste_waiver
from tests.repository import ROOT, git

PROCEDURES = procedures()
# The pipeline also passes --fetch, which needs the network to render the charts of the add-ons.
REVIEW = ["diff", "HEAD^", "--synth-check", "success", "--fail-on", "danger", "--json"]


def review(capsys):
    code = cli.main(REVIEW)
    return code, json.loads(capsys.readouterr().out)


def commit(root, procedure, number, capsys):
    files = {"production.yaml": json.dumps(procedure.states[number])}
    if procedure.files:
        files.update(procedure.files[number])

    shutil.rmtree(root / "fleet", ignore_errors=True)
    for name, text in files.items():
        path = root / "fleet" / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)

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
    commit(tmp_path, procedure, 0, capsys)

    needed = set()
    for number in range(1, len(procedure.states)):
        commit(tmp_path, procedure, number, capsys)
        code, report = review(capsys)
        if report["suggested_waivers"]:
            waiver = yaml.safe_load(paste_waiver(tmp_path, report).read_text())
            needed.update(each["rule"] for each in waiver["accepts"])
            git(tmp_path, "add", "--all")
            git(tmp_path, "commit", "--quiet", "--amend", "--no-edit")
            code, report = review(capsys)
        assert code == 0, f"pull request {number}: {report['summary']}"

    assert needed == set(procedure.printed_waivers.split())
    page = (ROOT / f"docs/{procedure.page}.md").read_text()
    assert all(f"`{rule}`" in page for rule in needed)
