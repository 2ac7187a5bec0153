"""The top level of a fleet file (`FleetFile`), and the merged `Environment` that it describes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Literal

from charts_py.contract.region import FleetRegion, FleetSettings, Region
from charts_py.contract.schema.patterns import REGION_NAME, SEMVER
from charts_py.contract.schema.setting import optional, setting
from charts_py.contract.settings import conditions
from charts_py.contract.settings.cluster_region import MAX_REGIONS
from charts_py.contract.settings.delivery import ArgoCd
from charts_py.contract.settings.images import Images
from charts_py.contract.settings.waiver import Waiver


@dataclass(frozen=True, kw_only=True)
class FleetFile:
    """A fleet file describes one environment and its regions."""

    environment: str = setting(
        "Name of the environment. It must match the file name, as in `fleet/production.yaml`.",
        pattern=REGION_NAME,
    )
    runtime: bool = setting(
        "Whether the regions run NovaCron's own workloads: the operator, the API, etcd and DWCP. With "
        "`false`, NovaCron generates only your apps and manifests, the add-ons that `addOns` lists, and the "
        "Argo CD configuration.",
        default=True,
    )
    version: str | None = optional(
        "NovaCron version to deploy. It is also the tag of every NovaCron image that has no `tag` of its "
        "own.",
        "required, unless `runtime` is `false`",
        pattern=SEMVER,
        only_if=(conditions.RUNTIME,),
    )
    images: Images = setting(
        "Registry, tags and digests of the container images.",
        default_factory=Images,
        only_if=(conditions.RUNTIME,),
    )
    argocd: ArgoCd = setting(
        "How Argo CD deploys the generated manifests.", default_factory=ArgoCd, only_if=(conditions.ARGOCD,)
    )
    applications: Literal["shared", "separate"] = setting(
        "With `separate`, each chart of your app and each directory of custom manifests has its own Argo CD "
        "Application, AppProject and rollout. With `shared`, all charts share the `app` Application, and "
        "custom manifests belong to `core`. It has no effect without Argo CD.",
        default="shared",
    )
    home: str | None = optional(
        "Region whose cluster holds the environment's NovaCronCluster object.",
        "the first region",
        pattern=REGION_NAME,
    )
    defaults: FleetSettings = setting(
        "Settings that apply to every region, unless the region overrides them.",
        default_factory=FleetSettings,
    )
    regions: tuple[FleetRegion, ...] = setting(
        "Regions of the environment, in rollout order. Each region is one Kubernetes cluster.",
        min_items=1,
        max_items=MAX_REGIONS,
    )
    waivers: tuple[Waiver, ...] = setting(
        "Waivers. Each accepts a validation finding until its expiry date. Those of `fleet/_all.yaml` apply "
        "in addition.",
        default=(),
    )


@dataclass(frozen=True, kw_only=True)
class Environment:
    """An environment with the defaults merged into its regions. The charts are built from it."""

    name: str
    version: str
    argocd: ArgoCd
    regions: tuple[Region, ...]
    waivers: tuple[Waiver, ...] = ()
    shared_waivers: tuple[Waiver, ...] = ()
    """The last entries of `waivers`, which come from `fleet/_all.yaml`."""

    @property
    def own_waivers(self) -> tuple[Waiver, ...]:
        return self.waivers[: len(self.waivers) - len(self.shared_waivers)]


def earlier_environments(environment: Environment, fleet: Mapping[str, Environment]) -> list[Environment]:
    """Follow `argocd.after`, and return the environments with the nearest first. A cycle ends the list."""
    chain = {environment.name: environment}
    while (name := environment.argocd.after) and name in fleet and name not in chain:
        environment = chain[name] = fleet[name]
    return list(chain.values())[1:]
