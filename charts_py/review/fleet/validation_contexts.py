"""Read from the fleet files what the validation of a change must know about each region."""

from __future__ import annotations

import datetime
from collections.abc import Sequence
from functools import cache, partial
from pathlib import Path
from typing import Final

from charts_py.contract.repository import ARGOCD
from charts_py.contract.waivers import find_waiver
from charts_py.fleet.problem import FleetError
from charts_py.generated_files.access_grants import recorded_grants
from charts_py.review.breakage.context import ValidationContext
lazy from charts_py.contract.external import ExternalObject
lazy from charts_py.contract.finding import Finding
lazy from charts_py.contract.region import Region
lazy from charts_py.contract.settings.environment import Environment
lazy from charts_py.fleet.read import read_fleet
lazy from charts_py.resources.prerequisites.externals import externals

_MISSING_CLIENT_RULES: Final = (
    "mesh-principal-missing",
    "network-policy-peer-selects-nothing",
    "role-subject-missing",
)


class FleetContexts:
    """Reads a fleet file only when a change needs validating, because loading its classes is slow."""

    def __init__(self, root: Path, today: datetime.date) -> None:
        self._today = today
        self._root = root
        self._environments = cache(self._read)

    def of_regions(self, paths: Sequence[str]) -> ValidationContext | None:
        """Return the context of the regions that share one cluster."""
        if ARGOCD in paths:
            return None  # Synth tolerates no finding about Argo CD's own objects.

        external: list[ExternalObject] = []
        acceptors = []
        version = ""
        for path in paths:
            for environment in self._environments(path.partition("/")[0]):
                for region in environment.regions:
                    if region.path == path:
                        version = region.kubernetes
                        external += externals(region)
                        acceptors.append(partial(_is_accepted, environment, region, self._today))
                        acceptors.append(partial(self._is_about_removed_client, path))

        return ValidationContext(
            external=external,
            schema_version=version,
            synth_checks_schemas=True,
            is_accepted=lambda finding: any(accepts(finding) for accepts in acceptors),
        )

    def _is_about_removed_client(self, region: str, finding: Finding) -> bool:
        """A kept grant names the pods and ServiceAccounts of an earlier release on purpose."""
        if finding.rule not in _MISSING_CLIENT_RULES:
            return False
        for grant in recorded_grants(self._root, region):
            names = [target.name for target in grant.patch_targets]
            if finding.object.namespace == grant.namespace and finding.object.name in names:
                return True
        return False

    def _read(self, name: str) -> tuple[Environment, ...]:
        try:
            return read_fleet(self._root / "fleet" / f"{name}.yaml")
        except FleetError:
            return ()  # The risk manifests-outdated reports an invalid fleet file.


def _is_accepted(environment: Environment, region: Region, today: datetime.date, finding: Finding) -> bool:
    if region.checks.rules.get(finding.rule) == "ignore":
        return True
    return find_waiver(environment.waivers, finding.rule, str(finding.object), today=today) is not None
