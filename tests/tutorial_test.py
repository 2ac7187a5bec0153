"""The first week, word for word. What of it takes a cluster, `tests/pods/tutorial_scenario.py` follows."""

import pytest

from tests.pods.tutorial_scenario import LEFT_OUT
from tests.repository import git
from tests.tutorial import NEEDS, VERSIONS, Follower, blocks


def test_each_example_that_needs_more_than_a_machine_says_what():
    assert all(any(words in block.text for block in blocks()) for words in NEEDS)


def test_steps_that_the_cluster_scenario_skips_exist():
    assert set(LEFT_OUT) <= {block.step for block in blocks()}


@pytest.mark.slow
def test_the_first_week_is_followed_word_for_word(tmp_path):
    origin = tmp_path / "origin.git"
    git(tmp_path, "init", "--quiet", "--bare", "--initial-branch=main", origin)
    (tmp_path / "work").mkdir()
    ann = Follower(folder=tmp_path / "work", origin=origin.as_uri(), environment={})
    versions = iter(VERSIONS)
    for block in blocks():
        if "--upgrade" in block.text:
            # What the page leaves to those who have pushed before.
            ann.publish("Protect a machine")
        if block.language == "yaml":
            ann.write(block)
        elif "novacron images" in block.text:
            ann.sees(block, ann.release(next(versions), lambda _: f"sha256:{'5e' * 32}"))
        elif not block.needs:
            ann.type(block)
    log = git(origin, "log", "--format=%s").splitlines()
    assert log[:2] == ['Revert "Upgrade"', "Upgrade"]
    assert f"version: {VERSIONS[0]}" in git(origin, "show", "main:fleet/production.yaml")
    assert "generated/production/us-east-1" in git(origin, "ls-tree", "-r", "--name-only", "main")
