"""Find the version and the settings of Argo CD's application controller."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from charts_py.contract.accessors import entries, mapping, mappings, text, value_at
from charts_py.contract.image_reference import Image
from charts_py.contract.version_order import version_numbers
from charts_py.resources.prerequisites.prerequisites import AccessDenied, LookupResult

Lookup = Callable[[str], LookupResult]
"""Returns the response for an API path."""

_SPEC: Final = "spec.versions[].schema.openAPIV3Schema.properties.spec.properties"
_MISSING_FIELDS: Final = {
    (3, 1): ("applications", "syncPolicy.properties.retry.properties.refresh"),
    (3, 2): ("appprojects", "clusterResourceWhitelist.items.properties.name"),
}
"""A CRD and its field, by the last version that lacks the field."""


def find_version(container: Mapping[str, Any], get: Lookup) -> tuple[int, int] | None:
    """Return the minor version, or None if it is unknown. Without an image tag, it is an upper bound."""
    image = Image.parse(text(container, "image"))
    numbers = version_numbers(image.tag)
    if image.program == "argocd" and len(numbers) >= 2:
        return numbers[0], numbers[1]
    for version, (plural, field) in _MISSING_FIELDS.items():
        crd = get(f"/apis/apiextensions.k8s.io/v1/customresourcedefinitions/{plural}.argoproj.io")
        if isinstance(crd, Mapping) and not any(entries(crd, f"{_SPEC}.{field}")):
            return version
    return None


def find_container(namespace: str, get: Lookup) -> Mapping[str, Any]:
    """Return the application controller's container, or nothing if it is not visible, as on managed hubs."""
    for plural in ("statefulsets", "deployments"):
        for workload in mappings(get(f"/apis/apps/v1/namespaces/{namespace}/{plural}"), "items"):
            if value_at(workload, "spec", "replicas") == 0:
                continue
            for container in mappings(workload, "spec", "template", "spec", "containers"):
                if text(container, "name").endswith("application-controller"):
                    return container
    return {}


def find_variable(container: Mapping[str, Any], name: str, namespace: str, get: Lookup) -> str | None:
    """Return an environment variable of a container: "" if it is not set, or None if that is unknown."""

    def from_config_map(reference: Mapping[str, Any], key: str) -> str | None:
        if not reference:
            return None  # The value is in a Secret.
        config_map = get(config_map_path(namespace, reference["name"]))
        return None if isinstance(config_map, AccessDenied) else text(config_map, "data", key)

    # Later entries override earlier ones, and `env` overrides `envFrom`.
    for entry in reversed(mappings(container, "env")):
        if entry["name"] != name:
            continue
        if "valueFrom" not in entry:
            return text(entry, "value")
        reference = mapping(entry, "valueFrom", "configMapKeyRef")
        if (value := from_config_map(reference, text(reference, "key"))) != "":
            return value
    for source in reversed(mappings(container, "envFrom")):
        key = name.removeprefix(text(source, "prefix"))
        if (value := from_config_map(mapping(source, "configMapRef"), key)) != "":
            return value
    return ""


def config_map_path(namespace: str, name: str) -> str:
    return f"/api/v1/namespaces/{namespace}/configmaps/{name}"
