"""`override --previous` on histories in which the test knows which releases worked."""

import random
import re

import pytest

from charts_py.commands.override_choice import UndecidedError, choose_previous
from tests.fakes.release_history import NEVER_READY, STUCK, WORKS, ReleaseHistory
from tests.repository import git

OLD, GOOD = 0, 1


@pytest.fixture
def history(tmp_path):
    history = ReleaseHistory(tmp_path)
    history.release(WORKS)
    history.release(WORKS)
    return history


def choose(history, region="first"):
    return choose_previous(*history.question(region))


def listed(history, error):
    return [history.version_of[each.commit] for each in error.candidates if each.outcome != "failed"]


def candidates(history, region="first"):
    with pytest.raises(UndecidedError) as error:
        choose(history, region)
    return listed(history, error.value)


def test_failed_fix_returns_to_the_release_before_the_failed_one(history):
    history.wait(days=3)
    history.release(NEVER_READY)
    history.release(NEVER_READY)
    choice = choose(history)
    assert history.version_of[choice.commit] == GOOD
    assert choice.reason.startswith("it was healthy in this region until")
    assert [each.reason for each in choice.skipped] == ["it did not become healthy"]

    history.wait(hours=2)
    assert candidates(history) == [GOOD + 1, GOOD, OLD]


@pytest.mark.parametrize("suffix", [r" \(Caused by .*", "$^"], ids=["Argo CD 3.5", "Argo CD 3.6"])
def test_release_that_failed_before_a_healthy_one_is_skipped(history, suffix):
    history.reword = lambda message: re.sub(suffix, "", message)
    history.release(NEVER_READY)
    history.release(WORKS)
    assert history.version_of[choose(history).commit] == GOOD


@pytest.mark.parametrize(
    ("failure", "unreadable"),
    [(NEVER_READY, ".*Caused by.*"), (NEVER_READY, "Updated health"), (STUCK, "Initiated")],
)
def test_unreadable_events_never_make_a_failed_release_count_as_healthy(history, failure, unreadable):
    history.reword = lambda message: re.sub(unreadable, "Reworded", message)
    failed = history.release(NEVER_READY)
    history.release(failure)
    history.release(WORKS)
    assert {failed, GOOD} <= set(candidates(history))


def test_revert_behind_a_stuck_sync_is_not_taken_for_the_bad_release(history):
    history.release(STUCK)
    history.deploy(GOOD, is_blocked=True)
    assert history.version_of[choose(history).commit] == GOOD


def test_region_that_has_the_revert_gets_neither_the_reverted_release_nor_an_older_one(history):
    history.release(WORKS)
    history.deploy(GOOD)
    assert candidates(history) == [GOOD, OLD]


def test_release_that_was_reverted_and_released_again_can_be_rolled_back(history):
    again = history.release(WORKS)
    history.deploy(GOOD)
    history.deploy(again)
    assert history.version_of[choose(history).commit] == GOOD


def test_release_with_a_change_that_was_reverted_later_is_only_a_candidate(history):
    good = git(history.root, "rev-parse", "HEAD").strip()
    history.release(WORKS)
    (history.root / "generated/lab/first/core/web.yaml").write_text("partly reverted")
    git(history.root, "commit", "--all", "--message", f"Revert\n\nThis reverts commit {good}.")
    assert candidates(history) == [GOOD, OLD]


def test_without_events_only_a_later_region_proves_a_short_run(history):
    history.release(WORKS)
    history.wait(hours=2)
    assert choose(history).reason.endswith("the rollout continued to second")
    assert candidates(history, "second") == [GOOD, OLD]


def test_without_events_a_long_run_in_the_last_region_counts_with_a_warning(history):
    history.wait(days=3)
    history.release(WORKS)
    history.wait(hours=2)
    choice = choose(history, "second")
    assert history.version_of[choice.commit] == GOOD
    assert "without a rollback" in choice.reason
    assert "check that it worked" in choice.warning


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(16))
def test_previous_is_the_newest_release_that_worked_or_a_list_that_contains_it(history, seed):
    generator = random.Random(seed)
    events_expire = seed % 2
    standing = [OLD, GOOD]
    restored = set()
    for _ in range(6):
        if standing[-1] != GOOD and generator.random() < 0.3:
            is_blocked = history.behaviors[standing.pop()] == STUCK and generator.random() < 0.5
            restored.add(standing[-1])
            history.deploy(standing[-1], is_blocked=is_blocked)
        else:
            standing.append(history.release(generator.choice([WORKS, NEVER_READY, STUCK])))
        history.wait(minutes=generator.choice([0, 40, 59, 3000]) if events_expire else 0)

        for name, region in history.regions.items():
            running = region.versions[-1]
            # A region that has received a revert needs no older release, unless that one has failed too.
            usable = [each for each in standing if each != running or each in restored]
            right = max(
                each for each in usable if history.behaviors[each] == WORKS and each in region.versions
            )
            try:
                chosen, offered = history.version_of[choose(history, name).commit], []
            except UndecidedError as error:
                chosen, offered = None, listed(history, error)

            if chosen is None:
                assert events_expire or running in restored
                assert right in offered
                assert set(offered) <= set(standing)
            else:
                assert chosen == right
