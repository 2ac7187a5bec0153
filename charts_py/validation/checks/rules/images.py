"""Report container images that are too old, have an unknown owner, or violate the image policy."""

from __future__ import annotations

import re
from collections.abc import Iterator

from charts_py.contract import names
from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.finding import Finding
from charts_py.contract.image_reference import Image
from charts_py.contract.manifest import ObjectId
from charts_py.contract.runtime_images import is_local_image
from charts_py.contract.schema.patterns import IMAGE_DIGEST
from charts_py.contract.supported_versions import is_unsupported_image, unsupported_message
from charts_py.contract.version import VERSION
from charts_py.inputs.documents import parse_json
from charts_py.resources.image_policy import NAMESPACES
from charts_py.validation.checks.cluster_view import POD, ClusterView
from charts_py.validation.checks.pods import CONTAINERS
from charts_py.validation.checks.rule import RuleSeverity, rule, violation


@rule("runtime-image-unsupported", RuleSeverity.ERROR, per_object=True)
def runtime_image_unsupported(view: ClusterView) -> Iterator[Finding]:
    """No container in a fleet runs a NovaCron image whose tag is older than the oldest supported version."""
    if not view.in_fleet:
        return
    for owner, field, image in view.fields(POD, f"{CONTAINERS}.image"):
        if is_unsupported_image(text(image)):
            yield violation(owner, field, f"{unsupported_message(text(image))}; use the tag {VERSION}")


@rule("runtime-image-unowned", RuleSeverity.ERROR, per_object=True)
def runtime_image_unowned(view: ClusterView) -> Iterator[Finding]:
    """No container in a fleet pulls a NovaCron image from a Docker Hub name that anyone could own."""
    if not view.in_fleet:
        return
    for pod, container in view.containers():
        image = text(container.spec, "image")
        if is_local_image(image) and text(container.spec, "imagePullPolicy") != "Never":
            problem = f"nodes would pull {image} from Docker Hub, where anyone could own the name"
            fix = "name your registry in the image, or set imagePullPolicy to Never"
            yield violation(pod.owner, f"{container.field}.image", problem, fix)


@rule("image-not-allowed", RuleSeverity.ERROR)
def image_not_allowed(view: ClusterView) -> Iterator[Finding]:
    """If imagePolicy is set, every container image is pinned by digest and from an allowed registry.

    This applies to NovaCron's namespaces.
    """
    registries = _allowed_registries(view)
    if registries is None:
        return
    for owner, field, image, pin in (*_pod_images(view), *_operator_images(view)):
        if owner.namespace not in NAMESPACES:
            continue
        if not re.search(IMAGE_DIGEST, Image.parse(image).digest):
            message = f"{image or 'the default image'} has no digest, so imagePolicy rejects it; {pin}"
        elif not image.startswith(tuple(f"{registry}/" for registry in registries)):
            message = f"{image} is not from any registry in imagePolicy.registries: {', '.join(registries)}"
        else:
            continue
        yield violation(owner, field, message)


_ImageReference = tuple[ObjectId, str, str, str]
"""The object and field that name an image, the image, and advice on how to pin it by digest."""


def _pod_images(view: ClusterView) -> Iterator[_ImageReference]:
    pin = "add @sha256:... to the image, or run `novacron release` to pin NovaCron's images"
    for owner, field, image in view.fields(POD, f"{CONTAINERS}.image"):
        yield owner, field, text(image), pin
    pin = "add @sha256:... to the volume's image reference"
    for owner, field, volume in view.fields(POD, "volumes[].image"):
        if volume is not None:
            yield owner, f"{field}.reference", text(volume, "reference"), pin


def _operator_images(view: ClusterView) -> Iterator[_ImageReference]:
    """Yield the images of the pods that third-party operators create. An unset image means their default."""
    redis = "RedisCluster.redis.redis.opstreelabs.in"
    for kind, path, pin in (
        ("Cluster.postgresql.cnpg.io", "spec.imageName", "postgresql.image"),
        ("Pooler.postgresql.cnpg.io", "spec.template.spec.containers[].image", ""),
        (redis, "spec.kubernetesConfig.image", "redis.image"),
        (redis, "spec.redisExporter.image", ""),
    ):
        for owner, field, image in view.fields(kind, path):
            if "redisExporter" not in path or mapping(view.by_id[owner], "spec", "redisExporter"):
                yield owner, field, text(image), f"pin it in {pin or f'patches.{owner.kind}/{owner.name}'}"


def _allowed_registries(view: ClusterView) -> list[str] | None:
    """Return the registries that the generated policy allows, or None if there is no policy."""
    policy = view.get("ValidatingAdmissionPolicy.admissionregistration.k8s.io", "", names.IMAGE_POLICY)
    for variable in mappings(policy, "spec", "variables"):
        if variable.get("name") == "registries":
            # The generated CEL list is also valid JSON, but a patch may have replaced it.
            registries = parse_json(text(variable, "expression"))
            return texts(registries) if isinstance(registries, list) else None
    return None
