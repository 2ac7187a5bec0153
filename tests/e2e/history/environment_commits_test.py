import pytest

from tests.e2e.history.environment_commits import FIRST_COMMIT, Action, environment_history


@pytest.mark.parametrize("seed", range(5))
def test_history_has_every_action_and_depends_only_on_its_seed(seed):
    steps = list(environment_history(seed, len(Action), [FIRST_COMMIT]))
    assert {step.action for step in steps} == set(Action)

    # The scenario appends each commit to the list that it has passed.
    commits = [FIRST_COMMIT]
    commits.extend(step.commit for step in environment_history(seed, len(Action), commits))
    assert commits[1:] == [step.commit for step in steps]


@pytest.mark.parametrize("seed", range(5))
def test_tag_of_a_broken_release_never_stands_for_a_working_one(seed):
    commits = [step.commit for step in environment_history(seed, 40, [FIRST_COMMIT])]
    teams = [team for commit in commits for team in commit.teams.values()]
    broken = {team.version for team in teams if team.is_broken}
    assert broken
    assert broken.isdisjoint(team.version for team in teams if not team.is_broken)
