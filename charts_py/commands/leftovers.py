"""`novacron leftovers`: list the objects that Argo CD has synced to a cluster and that Git no longer has."""

from __future__ import annotations

import argparse
import shlex
from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any, Final, NamedTuple
from urllib.parse import quote

from charts_py import contexts
from charts_py.commands import exit_codes
from charts_py.commands.region_options import add_arguments as add_arguments
from charts_py.commands.region_options import select_region
from charts_py.contract import labels, names, path_checks
from charts_py.contract.accessors import mapping, mappings, text, texts
from charts_py.contract.manifest import ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.contract.region import Region
from charts_py.contract.repository import GENERATED
from charts_py.generated_files.argocd_files import is_argocd_file, parse_deployed
from charts_py.generated_files.destination_files import read_argocd_files
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS, RequestSender
from charts_py.output.file_names import identity_of_file
from charts_py.review.fleet.leftovers import Leftover, find_leftover
from charts_py.synth.progress import Progress, stderr_progress
from charts_py.synth.streams import print_json, print_output

HELP = "list the objects that Argo CD has synced to a region's cluster and that Git no longer has"
EXAMPLE = "novacron leftovers production/us-east-1 --context us-east-1"
EXIT_CODES = (exit_codes.failed_if("the cluster has leftover objects, or some kinds could not be listed"),)

_PAGE_SIZE: Final = 500
_ADVICE: Final = f"""\
To delete an object:     {{kubectl}} delete KIND NAME -n NAMESPACE --timeout=5m
To keep it permanently:  {{kubectl}} annotate KIND NAME -n NAMESPACE {labels.TRACKING_ID}-"""


class _Resource(NamedTuple):
    group: str
    kind: str
    path: str


class _Listing(NamedTuple):
    objects: list[tuple[ObjectId, Mapping[str, Any]]]
    """The objects that Argo CD tracks, each with its metadata."""
    problem: str = ""


def run(arguments: argparse.Namespace) -> int:
    root: Path = arguments.root
    region = select_region(root, arguments.region)
    if not region.synced_by_argocd:
        raise UserError(f"Argo CD does not sync {region.path}, because its fleet file sets no argocd.mode")
    generated = _generated_objects(root, region)
    deployed = parse_deployed(read_argocd_files(root, is_argocd_file))
    kubectl = contexts.for_reading(root, region, arguments.context)
    with stderr_progress(as_json=arguments.json) as progress:
        listings = _list_cluster(kubectl.connect(), progress)
    leftovers = []
    for listing in listings:
        for identity, metadata in listing.objects:
            leftover = find_leftover(
                identity, metadata, environment=region.environment, generated=generated, deployed=deployed
            )
            leftovers += [leftover] if leftover else []
    leftovers.sort()
    unchecked = sorted(listing.problem for listing in listings if listing.problem)
    if arguments.json:
        entries = [{**asdict(leftover), "object": str(leftover.object)} for leftover in leftovers]
        result = {
            "region": region.path,
            "context": kubectl.context,
            "leftovers": entries,
            "unchecked": unchecked,
        }
        print_json(result)
    else:
        print_output(_format_text(leftovers, unchecked, region.path, kubectl.context))
    return exit_codes.CHECK_FAILED if leftovers or unchecked else exit_codes.OK


def _generated_objects(root: Path, region: Region) -> set[ObjectId]:
    """Return the objects of the region and its neighbors, and those that the environment has in Karmada."""
    files = list(path_checks.rglob(root / GENERATED / region.path, "*.yaml"))
    if not path_checks.is_dir(root / GENERATED / region.path):
        raise UserError(f"{GENERATED}/{region.path} does not exist; run novacron synth")
    files += path_checks.glob(root / GENERATED / region.environment, f"*/{names.FEDERATION}/**/*.yaml")
    for neighbor in region.neighbors:
        files += path_checks.rglob(root / GENERATED / neighbor.path, "*.yaml")
    return set(filter(None, (identity_of_file(file.name) for file in files)))


def _list_cluster(request: RequestSender, progress: Progress) -> list[_Listing]:
    groups = request("GET", "/apis")
    if not groups.ok:
        raise UserError(f"API discovery failed: {groups.body.get('message')}")
    paths = {"": "/api/v1"}
    for group in mappings(dict(groups.body), "groups"):
        paths[text(group, "name")] = f"/apis/{text(group, 'preferredVersion', 'groupVersion')}"
    listings = []
    resources: list[_Resource] = []
    with ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool:
        responses = pool.map(partial(request, "GET"), paths.values())
        for (group_name, path), response in zip(paths.items(), responses, strict=True):
            if not response.ok:
                listings.append(_Listing([], f"{path}: {response.body.get('message')}"))
            resources += _listable_resources(group_name, path, response.body)
        progress.phase("list objects", len(resources), f"{len(resources)} kinds")
        for resource, listing in zip(
            resources, pool.map(partial(_list_tracked, request), resources), strict=True
        ):
            progress.advance(resource.kind)
            listings.append(listing)
    return listings


def _listable_resources(group: str, path: str, discovery: Mapping[str, Any]) -> Iterator[_Resource]:
    for resource in mappings(dict(discovery), "resources"):
        # Argo CD cannot have synced a kind that is read-only, such as metrics.
        if {"list", "patch"} <= set(texts(resource, "verbs")) and text(resource, "kind") != "Event":
            yield _Resource(group, text(resource, "kind"), f"{path}/{text(resource, 'name')}")


def _list_tracked(request: RequestSender, resource: _Resource) -> _Listing:
    """List one kind in all namespaces. Only metadata is requested, so the values of Secrets are not read."""
    objects = []
    token = ""
    while True:
        response = request(
            "GET", f"{resource.path}?limit={_PAGE_SIZE}&continue={quote(token)}", metadata_only=True
        )
        if not response.ok:
            return _Listing([], f"{resource.path}: {response.body.get('message')}")
        for item in mappings(dict(response.body), "items"):
            metadata = mapping(item, "metadata")
            if text(metadata, "annotations", labels.TRACKING_ID):
                namespace, name = text(metadata, "namespace"), text(metadata, "name")
                identity = ObjectId(group=resource.group, kind=resource.kind, namespace=namespace, name=name)
                objects.append((identity, metadata))
        token = text(dict(response.body), "metadata", "continue")
        if not token:
            return _Listing(objects)


def _format_text(leftovers: Sequence[Leftover], unchecked: Sequence[str], region: str, context: str) -> str:
    target = f"{region} (context {context})"
    lines = []
    for leftover in leftovers:
        lines += [str(leftover.object), f"    synced by {leftover.application}; {leftover.reason}"]
    lines += [f"not checked: {problem}" for problem in unchecked]
    if not all(leftover.prunable for leftover in leftovers):
        lines.append(_ADVICE.format(kubectl=f"kubectl --context {shlex.quote(context)}"))
    count = "1 object is" if len(leftovers) == 1 else f"{len(leftovers)} objects are"
    return "\n".join([*lines, f"{target}: {count} in the cluster but no longer in Git; nothing changed"])
