"""Build API paths and interpret the API server's responses for `novacron dry-run`. No I/O."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote

from charts_py.contract.argocd.objects import is_crd
from charts_py.contract.manifest import Manifest

FALLBACK_NAMESPACE: Final = "default"
"""The namespace for the dry run of objects whose own namespace does not exist yet."""

FORBIDDEN_MESSAGE: Final = "cannot patch resource"
"""Part of the API server's error message if the user lacks permission to apply an object."""


@dataclass(frozen=True, kw_only=True)
class ApiResource:
    plural: str
    namespaced: bool


def served_kinds(resource_list: Mapping[str, Any] | None) -> dict[str, ApiResource]:
    """Return the kinds in an APIResourceList, skipping subresources, whose names contain a slash.

    `resource_list` is None if the server does not have the API version.
    """
    return {
        each["kind"]: ApiResource(plural=each["name"], namespaced=each["namespaced"])
        for each in (resource_list or {"resources": ()})["resources"]
        if "/" not in each["name"]
    }


def discovery_path(api_version: str) -> str:
    """Return the path at which the API server lists the kinds of an API version."""
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"


def object_path(manifest: Manifest, resource: ApiResource, *, namespace: str, name: str) -> str:
    scope = f"/namespaces/{quote(namespace)}" if resource.namespaced else ""
    return f"{discovery_path(manifest['apiVersion'])}{scope}/{resource.plural}/{quote(name, safe='')}"


def crd_kinds(manifests: Iterable[Manifest]) -> dict[tuple[str, str], str]:
    """Return the name of each CRD among the manifests, by the group and kind that it defines."""
    return {
        (each["spec"]["group"], each["spec"]["names"]["kind"]): each["metadata"]["name"]
        for each in manifests
        if is_crd(each)
    }


def pending_crd_reason(
    kind: tuple[str, str], generated_kinds: Collection[tuple[str, str]], groups: Collection[str]
) -> str:
    """Explain why the API server may serve a missing kind later, or return an empty string if it never will.

    Args:
        kind: The API group and kind.
        generated_kinds: The kinds whose CRDs are in the generated manifests.
        groups: The API groups that the server has.
    """
    if kind in generated_kinds:
        return "their CRD is in the generated manifests and is not installed yet"
    if "." in kind[0] and kind[0] not in groups:
        return (
            "the add-on that provides their CRD is not installed; run `novacron doctor --cluster` for details"
        )
    return ""


def parse_rejection(status: Mapping[str, Any]) -> tuple[str, str]:
    """Return the field and the message of a failure `Status`.

    The field is empty if the failure concerns the whole object or several fields.
    """
    causes = (status.get("details") or {}).get("causes") or []
    fields = {each.get("field", "") for each in causes}
    message = str(
        status.get("message")
        or status.get("reason")
        or "the API server rejected the object without giving a reason"
    )
    return fields.pop() if len(fields) == 1 else "", message
