"""What an API server says to a region's objects when it is asked to take them as a dry run. Pure."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import quote

from charts_py.contract.manifest import Manifest

CRD_KIND: Final = "CustomResourceDefinition"
FALLBACK_NAMESPACE: Final = "default"
"""The namespace in which objects are tried whose own one isn't there yet."""

FORBIDDEN_MESSAGE: Final = "cannot patch resource"
"""In what the API server says to somebody who may not apply an object."""


@dataclass(frozen=True, kw_only=True)
class ApiResource:
    """How the API server calls a kind."""

    plural: str
    namespaced: bool


def served_kinds(resource_list: Mapping[str, Any] | None) -> dict[str, ApiResource]:
    """The kinds of an APIResourceList, None for no such. What has a slash in its name is a part of another
    resource."""
    return {
        each["kind"]: ApiResource(plural=each["name"], namespaced=each["namespaced"])
        for each in (resource_list or {"resources": ()})["resources"]
        if "/" not in each["name"]
    }


def discovery_path(api_version: str) -> str:
    """Where the API server lists the kinds of a version."""
    return f"/apis/{api_version}" if "/" in api_version else f"/api/{api_version}"


def object_path(manifest: Manifest, resource: ApiResource, *, namespace: str, name: str) -> str:
    scope = f"/namespaces/{quote(namespace)}" if resource.namespaced else ""
    return f"{discovery_path(manifest['apiVersion'])}{scope}/{resource.plural}/{quote(name, safe='')}"


def crd_kinds(manifests: Iterable[Manifest]) -> dict[tuple[str, str], str]:
    """The kinds that the objects themselves define, by group and kind, with the name of the definition."""
    return {
        (each["spec"]["group"], each["spec"]["names"]["kind"]): each["metadata"]["name"]
        for each in manifests
        if each["kind"] == CRD_KIND
    }


def pending_crd_reason(
    kind: tuple[str, str], generated_kinds: Collection[tuple[str, str]], groups: Collection[str]
) -> str:
    """Why the API server may still get a kind, of group and name, that it lacks; "" where it won't.

    own: the kinds that the tree defines. groups: those that the server has.
    """
    if kind in generated_kinds:
        return "their CRD is in the generated manifests and is not installed yet"
    if "." in kind[0] and kind[0] not in groups:
        return (
            "the add-on that provides their CRD is not installed; run `novacron doctor --cluster` for details"
        )
    return ""


def parse_rejection(status: Mapping[str, Any]) -> tuple[str, str]:
    """What a `Status` says that is no success: the field, "" where it is about the whole object or several,
    and the API server's own words."""
    causes = (status.get("details") or {}).get("causes") or []
    fields = {each.get("field", "") for each in causes}
    message = str(
        status.get("message")
        or status.get("reason")
        or "the API server rejected the object without giving a reason"
    )
    return fields.pop() if len(fields) == 1 else "", message
