"""Every public name of the last release still exists, or has an upgrade step. New names may be added."""

import pytest

from tests.released import public
from tests.released.data import HERE
from tests.released.released_names import announced_removals, is_announced, removed_names


@pytest.mark.slow
@pytest.mark.parametrize("part", public.PARTS, ids=lambda part: part.__name__)
def test_every_released_public_name_exists_or_has_an_upgrade_step(part, monkeypatch):
    monkeypatch.chdir(HERE.parents[1])
    assert removed_names(part.__name__, part()) == []


def test_removal_is_announced_only_by_the_first_column_and_for_its_own_command():
    removals = announced_removals(
        "## Replace the removed names\n| `dwcp send --old`, `dwcp gone` | `--new` |\n## Next\n| `--other` | |"
    )
    assert is_announced("options of dwcp send", "--old", removals)
    assert is_announced("exit codes of dwcp gone", "2", removals)
    for command, option in (("get", "--old"), ("send", "--new"), ("send", "--other")):
        assert not is_announced(f"options of dwcp {command}", option, removals)
