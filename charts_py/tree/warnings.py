"""Warnings about valid manifests: traffic that network policies block, and container images that can
change without a commit."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import reduce
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.manifest import ObjectId
from charts_py.contract.names import PRODUCT
from charts_py.contract.region import Region
from charts_py.contract.settings.additions import patch_keys
from charts_py.resources.patch import patched
from charts_py.tree.checks import selectors
from charts_py.tree.checks.accessors import mapping, text
from charts_py.tree.checks.pods import template_of

_CLOSED: Final = (names.NAMESPACE, names.SYSTEM_NAMESPACE, names.DRILL_NAMESPACE)
_FROM_OUTSIDE: Final = ("LoadBalancer", "NodePort")


def of_policies(regions: Iterable[Region]) -> list[str]:
    """A line for each such object, however many regions have it."""
    found: dict[str, list[str]] = {}
    for region in regions:
        for line in (*_pods(region), *_balancers(region)):
            found.setdefault(line, []).append(region.path)
    return [
        f"{line} ({where[0]}{f' and {len(more)} more' if (more := where[1:]) else ''})"
        for line, where in found.items()
    ]


def _pods(region: Region) -> Iterator[str]:
    policies = [each for each in region.manifests if each["kind"] == "NetworkPolicy"]
    for each in region.manifests:
        pod = template_of(ObjectId.of(each), dict(each))
        if pod is None or pod.namespace not in _CLOSED:
            continue
        if not any(_selects(policy, pod.namespace, pod.labels) for policy in policies):
            yield (
                f"{pod.owner}: no NetworkPolicy selects its pods, and namespace {pod.namespace} denies all "
                "traffic by default, including DNS. Add a NetworkPolicy for them, or use another namespace"
            )


def _selects(policy: Mapping[str, Any], namespace: str, pod_labels: Mapping[str, str]) -> bool:
    here = ObjectId.of(policy).namespace == namespace
    return here and selectors.matches(mapping(policy, "spec", "podSelector"), pod_labels)


def _balancers(region: Region) -> Iterator[str]:
    """Services by which somebody outside of the cluster would reach the API."""
    if region.network.api_cidrs:
        return
    api = ObjectId(group="", kind="Service", namespace=names.NAMESPACE, name=names.API)
    patches: Mapping[str, Any] = reduce(patched, map(region.patches.get, patch_keys(region.patches, api)), {})
    own = [each for each in region.manifests if each["kind"] == "Service"]
    services = [(ObjectId.of(each), each) for each in own if _leads_to_the_api(each)]
    services.append((api, patches))
    for identity, service in services:
        if text(service, "spec", "type") in _FROM_OUTSIDE:
            yield f"{identity}: network policies block API clients from outside the cluster. " + (
                "Set api.host so that clients connect through the Istio gateway"
                if region.service_mesh.enabled
                else "Set network.apiCIDRs to the networks of the clients or the load balancer"
            )


def _leads_to_the_api(service: Mapping[str, Any]) -> bool:
    selector = mapping(service, "spec", "selector")
    return ObjectId.of(service).namespace == names.NAMESPACE and selector.get(labels.APP) == names.API


_IMAGE: Final = re.compile(rb"^[ -]*image(?:Name)?: ['\"]?([^\s'\"{]+:[^\s'\"]+)", re.MULTILINE)
_PINNED: Final = "@sha256:"


def images(files: Iterable[bytes]) -> list[str]:
    """All that the manifests name, sorted."""
    found = {image for file in files if b"image" in file for image in _IMAGE.findall(file)}
    return sorted(image.decode() for image in found)


def of_images(names: Iterable[str], fleet_files: Sequence[str]) -> list[str]:
    """One warning for images without a registry, and one for other images without a digest."""
    unpinned = [name for name in names if _PINNED not in name]
    unqualified = [name for name in unpinned if not _has_registry(name)]
    where = fleet_files[0] if len(fleet_files) == 1 else "fleet/*.yaml"
    found = []
    if unqualified:
        # images.registry applies only to NovaCron's own images.
        own = any(name.startswith(PRODUCT) for name in unqualified)
        fix = (
            f"Set images.registry in {where}."
            if own
            else "Add the registry to each name, such as docker.io/."
        )
        found.append(
            f"nodes will pull {_first_of(unqualified)} from Docker Hub, where anyone could own the name.\n"
            f"  {fix}"
        )
    if tagged := [name for name in unpinned if name not in unqualified]:
        found.append(
            f"no digest pins {_first_of(tagged)}.\n"
            f"  Set images.<name>.digest in {where}, or append @sha256:DIGEST to a third-party image."
        )
    return found


def _has_registry(name: str) -> bool:
    """As container engines read names: a host has a dot or a port, or is localhost."""
    host, slash, _ = name.partition("/")
    return bool(slash) and (host == "localhost" or "." in host or ":" in host)


def _first_of(names: list[str]) -> str:
    more = len(names) - 1
    return names[0] + (f" and {more} other image{'s' if more > 1 else ''}" if more else "")
