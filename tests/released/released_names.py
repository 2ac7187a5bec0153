"""Compare the current public names with those that `public/` records for each release."""

import json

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
