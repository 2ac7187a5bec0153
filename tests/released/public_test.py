"""Every public name of an earlier release still exists. New names may be added."""

import json

import pytest

from tests.released import public
from tests.released.data import HERE

RELEASED = {path.stem: json.loads(path.read_bytes()) for path in sorted((HERE / "public").glob("*.json"))}


def removed_names(part, current):
    """Return a message for each released name of `part` that is missing from `current`."""
    return [
        f"{name!r} of {release} is gone from the {group}, and programs rely on it: "
        "see docs/reference/compatibility.md"
        for release, released in RELEASED.items()
        for group, names in released.get(part, {}).items()
        for name in names
        if name not in current.get(group, ())
    ]


@pytest.mark.slow
@pytest.mark.parametrize("part", public.PARTS, ids=lambda part: part.__name__)
def test_every_released_public_name_still_exists(part, monkeypatch):
    monkeypatch.chdir(HERE.parents[1])
    assert removed_names(part.__name__, part()) == []
