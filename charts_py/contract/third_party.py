"""The versions and digests of the third-party container images in the generated manifests.

A tag can be moved to another build, which clusters would then run. A digest identifies one build. An image
without a digest here is pulled by tag, and `novacron synth` warns about it.
"""

from __future__ import annotations

import re
from typing import Final

from charts_py.contract.image_reference import Image
from charts_py.contract.version_order import version_numbers

POSTGRESQL: Final = (
    "ghcr.io/cloudnative-pg/postgresql:18.6-202608170814-minimal-trixie"
    "@sha256:eb7979e4bd7fccaec0369b550b9649eec1f014de04621fac6e653244e75cca46"
)
"""From CloudNativePG's image catalog: image-catalogs in github.com/cloudnative-pg/artifacts."""

POSTGRESQL_TAG: Final = ":([0-9]{1,3})[^:/]*$"
"""Matches a tag that begins with the major version, as CloudNativePG requires. Remove the digest first."""

PGBOUNCER: Final = "ghcr.io/cloudnative-pg/pgbouncer:1.25.1"
"""The default PgBouncer image of CloudNativePG 1.30."""

REDIS: Final = "quay.io/opstree/redis:v7.2.16"
REDIS_EXPORTER: Final = "quay.io/opstree/redis-exporter:v1.44.0"

JAEGER: Final = (
    "docker.io/jaegertracing/jaeger:2.20.0"
    "@sha256:46a886260e04002d8f45e213fc39063fa11a50446048fdaa64786fc0840cb9f8"
)

_AUTOSCALER: Final = "registry.k8s.io/autoscaling/cluster-autoscaler"
_AUTOSCALER_1_36: Final = (
    f"{_AUTOSCALER}:v1.36.1@sha256:461388d03eb5b55db58941ee7a81d9a619dd15302b01cbab9f5a9946715994b4"
)
CLUSTER_AUTOSCALER: Final = {
    "1.33": f"{_AUTOSCALER}:v1.33.5",
    "1.34": f"{_AUTOSCALER}:v1.34.4",
    "1.35": f"{_AUTOSCALER}:v1.35.2@sha256:aac369dc283927a623deb1af54696efcc722ae79255aa07788422e495bab887d",
    "1.36": _AUTOSCALER_1_36,
    "1.37": _AUTOSCALER_1_36,
}
"""The image by Kubernetes version. They should match, because the autoscaler simulates the scheduler."""

KUBERNETES_VERSIONS: Final = tuple(CLUSTER_AUTOSCALER)
"""The Kubernetes versions that NovaCron has schemas for. A region can also use a newer one."""

DEFAULT_KUBERNETES: Final = "1.37"
"""Raising it changes the manifests of every region that does not set `kubernetes`."""

NEW_FLEET_KUBERNETES: Final = "1.36"
"""The newest version that the default charts of all add-ons support. `novacron init` writes it."""

MIN_ARGOCD_VERSION: Final = (3, 2)
"""Older versions of Argo CD reject `retry.refresh`."""

TESTED_ARGOCD_VERSION: Final = (3, 6)
"""The newest minor version that the tests run. `tools/go/argocd` pins its release."""

WITHOUT_MUTATING_POLICIES: Final = ("1.33", "1.34", "1.35")
"""The Kubernetes versions that do not serve MutatingAdmissionPolicy by default."""

IMAGES: Final = frozenset(
    [POSTGRESQL, PGBOUNCER, REDIS, REDIS_EXPORTER, JAEGER, *CLUSTER_AUTOSCALER.values()]
)


def postgresql_major_version(image: str) -> int | None:
    match = re.search(POSTGRESQL_TAG, f":{Image.parse(image).tag}")
    return int(match[1]) if match else None


def minor_number(kubernetes: str) -> int:
    return version_numbers(kubernetes)[1]


def known_kubernetes(version: str) -> str:
    """Return the version whose schemas and images apply: `version`, or the newest known one before it."""
    return min(version, KUBERNETES_VERSIONS[-1], key=minor_number)
