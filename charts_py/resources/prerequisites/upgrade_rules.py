"""The upgrade rules of the add-ons, as their projects document them.

All versions of add-ons are those of their Helm charts. When you raise a chart's version in `add_ons.py`,
read its `sources` again.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from charts_py.contract.third_party import minor_number
from charts_py.contract.version_order import version_numbers


class MinorRelease(NamedTuple):
    major: int
    minor: int

    @classmethod
    def parse(cls, version: str) -> MinorRelease | None:
        """Return the release of a version such as `v1.21.1`, or None for a range or a branch."""
        numbers = version_numbers(version)
        return cls(*numbers[:2]) if len(numbers) >= 2 else None

    def __str__(self) -> str:
        return f"{self.major}.{self.minor}"


class Kubernetes(NamedTuple):
    """A range of Kubernetes versions."""

    oldest: str
    newest: str | None = None

    def includes(self, version: str) -> bool:
        return minor_number(self.oldest) <= minor_number(version) <= minor_number(self.newest or version)

    def __str__(self) -> str:
        if self.newest is None:
            return f"{self.oldest} or later"
        return self.oldest if self.oldest == self.newest else f"{self.oldest} to {self.newest}"


@dataclass(frozen=True, kw_only=True)
class UpgradeRules:
    sources: tuple[str, ...]
    kubernetes: Mapping[str, Kubernetes] = field(default_factory=dict)
    """The supported versions by chart release, oldest first. It is empty if the project names none."""
    may_skip: int | None = None
    """How many releases one upgrade may skip, or None if the project sets no limit."""
    is_limit_strict: bool = False
    """Whether the project requires that limit. Otherwise it recommends it."""
    counts_major_versions: bool = False
    """Whether each release of the project is a major version of the chart, instead of a minor one."""

    def supported_kubernetes(self, release: MinorRelease) -> Kubernetes | None:
        """Return the range of a release, or None if it is unknown. A mere minimum also binds later ones."""
        if str(release) in self.kubernetes:
            return self.kubernetes[str(release)]
        earlier = [self.kubernetes[str(known)] for known in self._releases if known < release]
        return earlier[-1] if earlier and earlier[-1].newest is None else None

    def required_stop(self, old: MinorRelease, new: MinorRelease) -> MinorRelease | None:
        """Return the release to install first, or None if the add-on may go directly from `old` to `new`."""
        if self.may_skip is None:
            return None
        skipped = sorted(self._between(min(old, new), max(old, new)), reverse=new < old)
        return skipped[self.may_skip] if len(skipped) > self.may_skip else None

    def _between(self, low: MinorRelease, high: MinorRelease) -> set[MinorRelease]:
        releases = {MinorRelease(major, 0) for major in range(low.major + 1, high.major)}
        if not self.counts_major_versions:
            releases.update(MinorRelease(high.major, minor) for minor in range(high.minor))
            # Only the table knows the last minor versions of an earlier major version.
            releases.update(self._releases)
        return {release for release in releases if low < release < high}

    @property
    def _releases(self) -> list[MinorRelease]:
        return list(filter(None, map(MinorRelease.parse, self.kubernetes)))


_PROMETHEUS_CHARTS: Final = "https://github.com/prometheus-community/helm-charts/tree/main/charts"

UPGRADE_RULES: Final = {
    "metrics-server": UpgradeRules(
        sources=("https://github.com/kubernetes-sigs/metrics-server#compatibility-matrix",),
        kubernetes={"3.12": Kubernetes("1.27"), "3.13": Kubernetes("1.31")},
    ),
    "cert-manager": UpgradeRules(
        sources=(
            "https://cert-manager.io/docs/releases/",
            "https://cert-manager.io/docs/installation/upgrade/",
        ),
        kubernetes={
            "1.17": Kubernetes("1.29", "1.33"),
            "1.18": Kubernetes("1.29", "1.33"),
            "1.19": Kubernetes("1.31", "1.35"),
            "1.20": Kubernetes("1.32", "1.35"),
            "1.21": Kubernetes("1.33", "1.36"),
        },
        may_skip=0,
    ),
    "external-secrets": UpgradeRules(
        sources=("https://external-secrets.io/latest/introduction/stability-support/",),
        kubernetes={
            "0.19": Kubernetes("1.33", "1.33"),
            **dict.fromkeys(("0.20", "1.0", "1.1", "1.2", "1.3"), Kubernetes("1.34", "1.34")),
            **dict.fromkeys(("2.0", "2.1", "2.2", "2.3", "2.4", "2.5", "2.6"), Kubernetes("1.34", "1.35")),
            "2.7": Kubernetes("1.35", "1.35"),
            "2.8": Kubernetes("1.35", "1.36"),
            "2.9": Kubernetes("1.36", "1.36"),
        },
        may_skip=0,
    ),
    "kube-prometheus-stack": UpgradeRules(
        sources=(f"{_PROMETHEUS_CHARTS}/kube-prometheus-stack",), kubernetes={"88.5": Kubernetes("1.25")}
    ),
    "istiod": UpgradeRules(
        sources=(
            "https://istio.io/latest/news/releases/",
            "https://istio.io/latest/docs/setup/upgrade/in-place/",
        ),
        kubernetes={"1.29": Kubernetes("1.31", "1.35"), "1.30": Kubernetes("1.32", "1.36")},
        may_skip=0,
        is_limit_strict=True,
    ),
    "external-dns": UpgradeRules(
        sources=(
            "https://github.com/kubernetes-sigs/external-dns#kubernetes-version-compatibility",
            "https://github.com/kubernetes-sigs/external-dns/blob/master/docs/version-update-playbook.md",
        ),
        kubernetes={"1.17": Kubernetes("1.19", "1.32"), "1.18": Kubernetes("1.21")},
        may_skip=1,
    ),
    "opentelemetry-operator": UpgradeRules(
        sources=("https://github.com/open-telemetry/opentelemetry-operator/tree/main/docs/getting-started",),
        kubernetes={
            **dict.fromkeys(("0.118", "0.119", "0.120"), Kubernetes("1.25", "1.35")),
            **dict.fromkeys(("0.121", "0.122"), Kubernetes("1.25", "1.36")),
        },
    ),
    "prometheus-adapter": UpgradeRules(
        sources=(f"{_PROMETHEUS_CHARTS}/prometheus-adapter",), kubernetes={"5.3": Kubernetes("1.21")}
    ),
    "argo-rollouts": UpgradeRules(sources=("https://argoproj.github.io/argo-rollouts/installation/",)),
    "snapshot-controller": UpgradeRules(
        sources=("https://github.com/piraeusdatastore/helm-charts/tree/main/charts/snapshot-controller",),
        kubernetes={"5.0": Kubernetes("1.25")},
    ),
    "velero": UpgradeRules(
        sources=("https://github.com/vmware-tanzu/velero#velero-compatibility-matrix",),
        kubernetes={"8.0": Kubernetes("1.18")},
        may_skip=1,
        counts_major_versions=True,
    ),
    "vertical-pod-autoscaler": UpgradeRules(
        sources=("https://github.com/kubernetes/autoscaler/tree/master/vertical-pod-autoscaler/docs",),
        kubernetes={"0.9": Kubernetes("1.28")},
    ),
    "cloudnative-pg": UpgradeRules(
        sources=(
            "https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/supported_releases.md",
            "https://github.com/cloudnative-pg/cloudnative-pg/blob/main/docs/src/installation_upgrade.md",
        ),
        kubernetes={
            "0.26": Kubernetes("1.31", "1.33"),
            "0.27": Kubernetes("1.32", "1.35"),
            "0.28": Kubernetes("1.33", "1.35"),
            "0.29": Kubernetes("1.34", "1.36"),
        },
        may_skip=0,
    ),
    "plugin-barman-cloud": UpgradeRules(
        sources=("https://github.com/cloudnative-pg/charts/tree/main/charts/plugin-barman-cloud",),
        kubernetes={"0.6": Kubernetes("1.29")},
    ),
    "redis-operator": UpgradeRules(
        sources=("https://github.com/OT-CONTAINER-KIT/redis-operator/tree/main/docs/content/en/docs",),
        kubernetes={"0.26": Kubernetes("1.18")},
    ),
}
"""The rules by chart name. Istio's four charts share one version, so `istiod` stands for all of them."""
