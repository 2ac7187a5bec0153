"""Make the commits of the PostgreSQL failover from the guide's text. Each function returns its commit."""

from __future__ import annotations

import shlex

from tests.platform import guides
from tests.platform.fleet import STANDBY, Fleet
from tests.repository import GIT_ENVIRONMENT, NOVACRON, program_output


def promote(fleet: Fleet) -> str:
    _edit(fleet, "promotedFrom")
    return fleet.synth_and_push(f"Promote the database in {STANDBY}")


def override(fleet: Fleet) -> str:
    _run(fleet, "--commit")
    return fleet.push(f"Send the promotion to {STANDBY}")


def bring_back(fleet: Fleet) -> str:
    _edit(fleet, f"replicaOf: {STANDBY}")
    _run(fleet, "--remove")
    return fleet.push("Make the old primary a standby")


def _edit(fleet: Fleet, substring: str) -> None:
    excerpt = guides.settings("postgresql", substring)
    for example in excerpt["regions"]:
        with fleet.edit_region(example["name"]) as region:
            # The example is for a first rebuild, and the guide says to increase the number.
            if "rebuilds" in example["postgresql"]:
                example["postgresql"]["rebuilds"] += region.get("postgresql", {}).get("rebuilds", 0)
            region.update(example)


def _run(fleet: Fleet, substring: str) -> None:
    script = f'novacron() {{ {shlex.join(NOVACRON)} "$@"; }}\n{guides.command("postgresql", substring)}'
    program_output("bash", "-euc", script, cwd=fleet.root, **GIT_ENVIRONMENT)
