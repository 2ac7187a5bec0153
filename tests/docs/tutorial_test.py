"""Follow the tutorial without a cluster. `tests/pods/tutorial_scenario.py` runs it on real nodes."""

import json
import re

import pytest
import yaml

from tests.docs.tutorial import CHECKLIST, FIRST_PAGE, SECOND_PAGE, TutorialUser, blocks
from tests.fakes.waivers import paste_waiver
from tests.repository import ROOT, git

NUMBERED_STEPS = [block for block in blocks(FIRST_PAGE) if block.step[0].isdigit()]
"""The other sections apply only to a private repository or registry."""


def test_first_page_has_twelve_commands_and_no_yaml_edit():
    assert {block.language for block in NUMBERED_STEPS} == {"bash"}
    script = "".join(block.text for block in NUMBERED_STEPS)
    assert not re.search(r"[;&|`(]|<<", script), "a line has more than one command"
    assert len(script.replace("\\\n", "").splitlines()) == 12


@pytest.mark.slow
def test_second_page_extends_the_first_region_without_recreating_it(tmp_path):
    origin = tmp_path / "origin.git"
    git(tmp_path, "init", "--quiet", "--bare", "--initial-branch=main", origin)
    (tmp_path / "work").mkdir()
    user = TutorialUser(directory=tmp_path / "work", origin=origin.as_uri(), environment={})
    create, publish, push, *_ = NUMBERED_STEPS
    # The page offers these options for a workstation without access to the cluster.
    offline = create.text.replace("--context eu-west-1", "--provider aws --kubernetes 1.34")
    user.check_output(create, user.run(offline))
    user.check_output(publish, user.release())
    user.type(push)

    page = (ROOT / "docs/getting-started/next-steps.md").read_text()
    for block in [*blocks(CHECKLIST), *blocks(SECOND_PAGE)]:
        if block.language == "yaml":
            user.write(block)
            user.run("novacron synth")
            report = json.loads(user.run("novacron diff HEAD --synth-check success --json"))
            if report["suggested_waivers"]:
                accepted = yaml.safe_load(paste_waiver(user.directory, report).read_text())["accepts"]
                assert all(f"`{each['rule']}`" in page for each in accepted), "the page names no such danger"
            user.synth_and_push(block.step)
            user.run("novacron diff HEAD^ --synth-check success --fail-on danger")
    summary = user.run("novacron diff $(git rev-list --max-parents=0 HEAD)")
    (effects,) = re.findall(r"^production/eu-west-1: (.+)", summary, re.MULTILINE)
    assert set(re.findall(r"\d+ ([^,;]+)", effects)) <= {"created", "patched in place", "rolling restart"}
    assert "generated/production/us-east-1" in git(origin, "ls-tree", "-r", "--name-only", "main")
