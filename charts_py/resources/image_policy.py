"""Generate the admission policy that allows only container images pinned by digest from listed registries.

A digest is the hash of an image, so an image cannot change after it has been verified. The API server cannot
verify signatures, because that needs the registry and the signer's certificate. They are verified when a
digest is added to the fleet file, as `docs/concepts/security-model.md` describes.
"""

from __future__ import annotations

import json
from typing import Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.admission import match_writes, validating_policy

NAMESPACES: Final = (names.NAMESPACE, names.SYSTEM_NAMESPACE)

_IMAGES: Final = (
    "({0}.spec.containers + {0}.spec.?initContainers.orValue([])).map(c, c.image) + "
    "{0}.spec.?ephemeralContainers.orValue([]).map(c, c.image) + "
    "{0}.spec.?volumes.orValue([]).filter(v, has(v.image)).map(v, v.image.?reference.orValue(''))"
)
"""A CEL template for all images of a pod: regular, init and ephemeral containers, and image volumes."""


def manifests(region: Region) -> list[Manifest]:
    if region.image_policy is None:
        return []
    return validating_policy(
        names.IMAGE_POLICY,
        component="security",
        namespaces=NAMESPACES,
        requests=match_writes("v1", "pods", "pods/ephemeralcontainers"),
        variables={
            "registries": json.dumps(list(region.image_policy.registries)),
            "before": f"oldObject == null ? [] : {_IMAGES.format('oldObject')}",
            # Check only new images, so that a pod that predates the policy can still lose a finalizer and
            # terminate.
            "images": f"({_IMAGES.format('object')}).filter(i, !(i in variables.before))",
            "loose": "variables.images.filter(i, !i.matches('@sha256:[0-9a-f]{64}$'))",
            "foreign": "variables.images.filter(i, !variables.registries.exists(r, i.startsWith(r + '/')))",
        },
        validations=[
            {
                "expression": "size(variables.loose) == 0",
                "messageExpression": "'images must be pinned by digest, as in name@sha256:...; these are "
                "not: ' + variables.loose.join(', ')",
                "reason": "Forbidden",
            },
            {
                "expression": "size(variables.foreign) == 0",
                "messageExpression": "'images must come from ' + variables.registries.join(' or ') + "
                "'; these do not: ' + variables.foreign.join(', ')",
                "reason": "Forbidden",
            },
        ],
    )
