import pytest

from tests import sample

SECONDS = {f"t{number}": 5.0 + number for number in range(30)}


@pytest.mark.parametrize("seed", range(20))
def test_sample_fills_the_budget_without_exceeding_it(seed):
    selected = sample.draw(SECONDS, 100, seed)
    total = sum(SECONDS[name] for name in selected)
    assert total <= 100
    assert all(total + SECONDS[name] > 100 for name in SECONDS.keys() - set(selected))


def test_sample_does_not_depend_on_the_order_of_names():
    backwards = dict(reversed(SECONDS.items()))
    assert set(sample.draw(SECONDS, 100, 7)) == set(sample.draw(backwards, 100, 7))


def test_every_name_is_selected_by_some_seed():
    assert {name for seed in range(40) for name in sample.draw(SECONDS, 100, seed)} == set(SECONDS)


def test_seed_comes_from_the_environment(monkeypatch):
    monkeypatch.setenv(sample.SEED, "17")
    assert sample.seed() == 17
    assert "SEED=17" in sample.describe(60)


def test_new_seed_is_stored_for_later_calls(monkeypatch):
    monkeypatch.delenv(sample.SEED, raising=False)
    assert sample.seed() == sample.seed()
