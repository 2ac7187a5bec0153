import pytest

from tests.doc_examples import with_novacron
from tests.guide_examples import NEEDS_A_CLOUD, RUN_BY, every_example, example
from tests.repository import GIT, ROOT, Repository, printed


def test_every_example_of_the_guide_is_in_the_table_once():
    words = [*RUN_BY, *NEEDS_A_CLOUD]
    for script in every_example():
        assert len([each for each in words if each in script]) == 1, script
    assert len(words) == len(every_example())


def test_what_runs_an_example_has_its_words():
    for words, path in RUN_BY.items():
        assert words in (ROOT / path).read_text(), f"{path} doesn't run {words!r}"


@pytest.mark.slow
def test_a_region_is_planned_into_another_as_the_guide_says(tmp_path):
    here = Repository.copy(tmp_path, only="production").root
    script = example("novacron restore plan")
    printed("bash", "-euo", "pipefail", "-c", script, cwd=here, **{**with_novacron(), **GIT})
    assert "kind: Restore" in (here / "restore.yaml").read_text()
