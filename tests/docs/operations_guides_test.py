"""Every shell example in the operations guides is run by a test, or is listed with the reason why not."""

from tests.docs.guide_examples import NEEDS_A_CLOUD, RUN_BY, every_example
from tests.repository import ROOT


def test_every_guide_example_is_in_the_table_exactly_once():
    substrings = [*RUN_BY, *NEEDS_A_CLOUD]
    for script in every_example():
        assert len([each for each in substrings if each in script]) == 1, script
    assert len(substrings) == len(every_example())


def test_file_that_runs_a_guide_example_contains_its_substring():
    for substring, path in RUN_BY.items():
        assert substring.strip() in (ROOT / path).read_text(), f"{path} doesn't run {substring!r}"
