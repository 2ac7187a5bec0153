"""Compare the current public names with those that `public.json` records for the last release."""

import json
import re

from tests.released.data import HERE

RELEASED = json.loads((HERE / "public.json").read_bytes())
UPGRADE_NOTES = HERE.parents[1] / "docs/guides/upgrade-notes.md"


def announced_removals(notes):
    """Return each `name` in the first column of the table of removed names."""
    section = notes.partition("## Replace the removed names\n")[2].partition("\n#")[0]
    first_cells = re.findall(r"^\|([^|]*)\|", section, re.MULTILINE)
    return [name for cell in first_cells for name in re.findall(r"`([^`]+)`", cell)]


def is_announced(group, name, removals):
    """A command covers its options and exit codes. An option is announced alone, or after its command."""
    command = group.partition(" of ")[2]
    return not {name, command, f"{command} {name}"}.isdisjoint(removals)


def removed_names(part, current):
    """Return a message for each released name of `part` that is gone without an upgrade step."""
    removals = announced_removals(UPGRADE_NOTES.read_text())
    return [
        f"{name!r} is gone from the {group}: restore it, or list it in {UPGRADE_NOTES.name}"
        for group, names in RELEASED[part].items()
        for name in names
        if name not in current.get(group, ()) and not is_announced(group, name, removals)
    ]
