import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.fleet.suggestions import closest_match

KEYS = ("minReplicas", "maxReplicas", "resources", "host", "spot")


@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("minReplcas", "minReplicas"),
        ("minreplicas", "minReplicas"),
        ("hots", "host"),
        ("ressources", "resources"),
        ("spt", "spot"),
        ("x", None),
        ("replicas", None),
        ("", None),
        ("h" * 1000, None),
    ],
)
def test_misspelled_word_matches_intended_key_and_unrelated_word_matches_none(
    word: str, expected: str | None
) -> None:
    assert closest_match(word, KEYS) == expected


@given(st.sampled_from(KEYS), st.data())
def test_word_with_swapped_adjacent_letters_matches(key: str, data: st.DataObject) -> None:
    index = data.draw(st.integers(0, len(key) - 2))
    assert closest_match(key[:index] + key[index + 1] + key[index] + key[index + 2 :], KEYS) == key


def test_closest_of_several_candidates_wins() -> None:
    assert closest_match("maxReplicaz", KEYS) == "maxReplicas"
