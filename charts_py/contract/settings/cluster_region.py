"""An entry in the `regions` list of a NovaCronCluster."""

from __future__ import annotations

from typing import ClassVar, Final

from charts_py.contract.schema.patterns import REGION_NAME
from charts_py.contract.schema.setting import CelRule, optional, setting, settings_class
from charts_py.contract.settings.compute import Resources
from charts_py.contract.settings.dwcp import Acp

MAX_REGIONS: Final = 500
"""Maximum length of every list of regions. The API server estimates the cost of a list's CEL rules in
advance, and it rejects NovaCron's CRDs if they have no limit or a limit of 700.
"""


@settings_class
class ClusterRegion:
    """A region of a NovaCronCluster."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("minReplicas",),
            message="minReplicas must not exceed maxReplicas",
            cel="!has(self.minReplicas) || !has(self.maxReplicas) || self.minReplicas <= self.maxReplicas",
        ),
        CelRule(
            path=("replicas",),
            message="replicas is an alias of minReplicas: set only one of the two",
            cel="!(has(self.replicas) && has(self.minReplicas))",
        ),
    )

    name: str = setting("Name of the region.", pattern=REGION_NAME, max_length=31)
    replicas: int | None = optional(
        "Alias of `minReplicas`. Set only one of the two.", minimum=1, maximum=100
    )
    min_replicas: int | None = optional("Minimum number of API pods in the region.", minimum=1, maximum=100)
    max_replicas: int | None = optional("Maximum number of API pods in the region.", minimum=1, maximum=100)
    resources: Resources | None = optional("CPU and memory of each API pod in the region.")
    acp: Acp | None = optional(
        "Size of this region's etcd cluster. It overrides `spec.dwcp.acp`.", "spec.dwcp.acp"
    )
