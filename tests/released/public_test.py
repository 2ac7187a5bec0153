"""What programs written against a release rely on is still there. More may be."""

import json

import pytest

from tests.released import public
from tests.released.data import HERE

RELEASED = {path.stem: json.loads(path.read_bytes()) for path in sorted((HERE / "public").glob("*.json"))}


def removed_names(part, current):
    """A sentence for everything of a part that was released and is not there today."""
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
