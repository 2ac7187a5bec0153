"""Objects that a hand-written Application delivers, and that a change adds to the fleet."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass

from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.risks import RiskRule
from charts_py.output.file_names import identity_of_file
from charts_py.resources.argocd.deployed import Deployed

LiveKey = tuple[str, ObjectId]
"""An object with the name of its cluster in Argo CD."""


@dataclass(frozen=True, kw_only=True)
class Takeover:
    """What a hand-written Application does with one such object."""

    application: str
    manifest: Manifest | None
    """The object as that Application rendered it before the change, if it did."""
    is_still_delivered: bool
    may_be_deleted: bool

    @property
    def risks(self) -> tuple[Finding, ...]:
        if self.is_still_delivered:
            consequence = f"the Application {self.application} also delivers it, so the two revert each other"
            fix = "remove the finalizer of that Application, let that sync, and delete it in this change"
        elif self.may_be_deleted:
            consequence = f"the Application {self.application} deletes it, unless NovaCron's syncs it first"
            fix = "first remove the resources finalizer and the automated sync of that Application"
        else:
            return ()
        return (Finding(RiskRule.APPLICATION_CHANGED, consequence, fix),)


def live_keys(paths: Iterable[str], deployed: Deployed) -> set[LiveKey]:
    """Return the objects that generated Applications deliver from these files of the fleet repository."""
    keys = set()
    for path in paths:
        application = deployed.application_of(path) if path.endswith(".yaml") else None
        if application is not None and (identity := identity_of_file(path)):
            keys.add((application.destination.value, identity))
    return keys
