"""Every public name of an earlier release still exists. New names may be added."""

import pytest

from tests.released import public
from tests.released.data import HERE
from tests.released.released_names import removed_names


@pytest.mark.slow
@pytest.mark.parametrize("part", public.PARTS, ids=lambda part: part.__name__)
def test_every_released_public_name_still_exists(part, monkeypatch):
    monkeypatch.chdir(HERE.parents[1])
    assert removed_names(part.__name__, part()) == []
