"""Settings for how Argo CD syncs the generated manifests to the clusters."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, ClassVar, Final, Literal

from charts_py.contract import names
from charts_py.contract.durations import duration_seconds
from charts_py.contract.schema.patterns import (
    CLUSTER_ADDRESS,
    DNS_LABEL,
    DNS_NAME,
    DURATION,
    GIT_DIRECTORY,
    GIT_REVISION,
    GIT_URL,
    KUBE_CONTEXT,
    KUBERNETES,
)
from charts_py.contract.schema.setting import CelRule, optional, setting
from charts_py.contract.settings import conditions
from charts_py.contract.settings.freeze import Freeze
from charts_py.contract.third_party import WITHOUT_MUTATING_POLICIES
from charts_py.contract.version_order import version_numbers

REPOSITORY_ROOT: Final = "."
"""The value of `argocd.folder` for a fleet at the root of its Git repository."""


@dataclass(frozen=True, kw_only=True)
class LayerSettings:
    """Settings for the Applications and the AppProject of one layer or team."""

    namespaces: tuple[str, ...] | None = optional(
        "Namespaces that the layer may use. An object in another namespace is an error.",
        "any namespace",
        pattern=DNS_LABEL,
    )
    application: Mapping[str, Any] = setting(
        "Patch for the layer's Application in each region.", default_factory=dict
    )
    project: Mapping[str, Any] = setting("Patch for the layer's AppProject.", default_factory=dict)
    approval: bool | None = optional(
        "Whether each change of this layer waits for `novacron approve`.", "`argocd.approval`"
    )
    overrides: Mapping[str, str] = setting(
        "The commit that the layer runs in a region, regardless of the order and the soak, by region. "
        "`novacron override` writes the same entries to `fleet/overrides/` instead.",
        default_factory=dict,
    )


@dataclass(frozen=True, kw_only=True)
class ArgoCd:
    """How Argo CD deploys the generated manifests."""

    RULES: ClassVar[tuple[CelRule, ...]] = (
        CelRule(
            path=("repoURL",),
            message="Argo CD needs repoURL, the Git repository that holds `generated/`",
            cel="self.mode == 'none' || has(self.repoURL)",
        ),
        CelRule(
            path=("soak",),
            message="an admission policy enforces the soak; remove soak, or enable admissionPolicies",
            cel="self.admissionPolicies || !has(self.soak)",
        ),
        CelRule(
            path=("waveSizes",),
            message="with regionByRegion: false, all regions share one wave; remove one of the two settings",
            cel="self.regionByRegion || size(self.waveSizes) == 0",
        ),
        CelRule(
            path=("freezes",),
            message="an admission policy on the hub enforces freezes; use mode: hub with admissionPolicies, "
            "or set syncWindows in argocd.layers.LAYER.project instead",
            cel="(self.mode == 'hub' && self.admissionPolicies) || size(self.freezes) == 0",
        ),
        CelRule(
            path=("hubServer",),
            message="with mode: per-cluster, there is no hub; remove hubServer",
            cel="self.mode != 'per-cluster' || !has(self.hubServer)",
        ),
        CelRule(
            path=("context",),
            message="with mode: per-cluster, there is no hub; set context in each region instead",
            cel="self.mode != 'per-cluster' || !has(self.context)",
        ),
    )

    mode: Literal["hub", "per-cluster", "none"] = setting(
        "Where Argo CD runs. With `hub`, one Argo CD manages all regions through their cluster Secrets. "
        "With `per-cluster`, each region runs its own Argo CD. With `none`, no Argo CD objects are "
        "generated, and you apply `generated/` with kubectl or another tool.",
        default="none",
    )
    repo_url: str | None = optional(
        "URL of the Git repository that contains `generated/`. Required unless `mode` is `none`.",
        "none",
        pattern=GIT_URL,
    )
    revision: str = setting(
        "Git branch, tag or commit that Argo CD tracks.", default="main", pattern=GIT_REVISION
    )
    folder: str | None = optional(
        "Directory of the Git repository that contains `generated/`, or `.` for the repository root.",
        "detected from the fleet's location in its Git repository",
        pattern=GIT_DIRECTORY,
    )
    namespace: str = setting(
        "Namespace in which Argo CD runs.", default=names.ARGOCD_NAMESPACE, pattern=DNS_LABEL
    )
    project: str | None = optional(
        "Name of an existing AppProject to use for all Applications.",
        "NovaCron generates AppProjects that allow only the generated objects",
        pattern=DNS_NAME,
    )
    after: str | None = optional(
        "Environment that gets each change first, such as `staging`. A layer waits until that environment "
        "runs the change healthily and has finished its own `soak`. Both must use the same hub.",
        "the environment does not wait for another one",
        pattern=DNS_LABEL,
    )
    approval: bool = setting(
        "Whether each change of a layer waits for `novacron approve`. It needs a hub. Add-ons do not wait.",
        default=False,
    )
    region_by_region: bool = setting(
        "Whether to roll out each commit to one region at a time, in the order of `regions`. A region is "
        "synced only while all earlier ones are healthy.",
        default=True,
        only_if=(conditions.ORDERED_BY_HUB,),
    )
    wave_sizes: tuple[int, ...] = setting(
        "Number of regions in each of the first waves of a rollout. The remaining regions share the last "
        "wave, so `[1, 4]` rolls 30 regions out as 1, 4 and 25. If empty, each region has its own wave.",
        default=(),
        minimum=1,
        only_if=(conditions.HUB,),
    )
    soak: str | None = optional(
        "How long a hub observes the health of a changed region before it starts the next wave or "
        "environment, such as `10m`.",
        "no soak",
        pattern=DURATION,
        only_if=(conditions.SOAKED_BY_HUB,),
    )
    lost_regions: tuple[str, ...] = setting(
        "Regions for which no rollout waits, for example because their cluster is lost. They keep their "
        "Applications, and receive each commit after all other regions.",
        default=(),
        only_if=(conditions.HUB_OR_RECOVERING,),
    )
    freezes: tuple[Freeze, ...] = setting(
        "Periods in which no region of this environment gets a new commit or add-on version. Overrides and "
        "self-heal continue.",
        default=(),
        max_items=50,
    )
    kubernetes: str | None = optional(
        "Kubernetes minor version of the cluster in which Argo CD runs. Before 1.36, some failed syncs need "
        "a manual step.",
        "the value of another environment, or the oldest version of all regions",
        pattern=KUBERNETES,
    )
    version: str | None = optional(
        "Minor version of Argo CD. Set it only for these versions, which lack features that NovaCron uses.",
        "3.4 or newer",
        choices=("3.2", "3.3"),
    )
    context: str | None = optional(
        "Kubeconfig context of the hub's cluster, for commands such as `novacron status`.",
        "the value of another environment, the `context` of a region with `cluster: in-cluster`, or the "
        "current context",
        pattern=KUBE_CONTEXT,
    )
    hub_server: str | None = optional(
        "Address under which the hub's own cluster is registered in Argo CD.",
        "`https://kubernetes.default.svc`",
        pattern=CLUSTER_ADDRESS,
    )
    admission_policies: bool = setting(
        "Whether you can install admission policies in the cluster of Argo CD. With `false`, a rejected "
        "release still stops, but the order of regions depends on the health check alone.",
        default=True,
    )
    custom_health_check: str | None = optional(
        "Your own Lua health check for Applications. NovaCron's check runs it for every Application that is "
        "not part of an environment.",
        "the value of another environment, or no check",
    )
    layers: Mapping[str, LayerSettings] = setting(
        "Settings by layer, such as `core`. With `applications: separate`, a team is the layer `app/NAME`.",
        default_factory=dict,
    )

    @property
    def has_mutating_policies(self) -> bool:
        """Whether the cluster in which Argo CD runs can have MutatingAdmissionPolicies."""
        return self.admission_policies and self.kubernetes not in WITHOUT_MUTATING_POLICIES

    @property
    def required_version(self) -> tuple[int, ...]:
        """The oldest Argo CD on which the generated objects are safe."""
        return version_numbers(self.version or "3.4")

    @property
    def soak_seconds(self) -> int:
        return int(duration_seconds(self.soak)) if self.soak else 0

    @property
    def has_approvals(self) -> bool:
        return self.approval or any(layer.approval for layer in self.layers.values())

    def needs_approval(self, layer: str) -> bool:
        own = self.layers.get(layer, LayerSettings()).approval
        return self.approval if own is None else own

    def path(self, relative_path: str) -> str:
        """Convert a path relative to the fleet's directory to one relative to the Git repository's root."""
        return relative_path if self.folder in (None, REPOSITORY_ROOT) else f"{self.folder}/{relative_path}"
