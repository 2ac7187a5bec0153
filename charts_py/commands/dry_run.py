"""`novacron dry-run`: validate a region's generated manifests with a server-side dry run.

The region's own API server checks each object. Nothing in the cluster changes.
"""

from __future__ import annotations

import argparse
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from pathlib import Path
from secrets import token_hex
from typing import Any, Final

from charts_py import contexts
from charts_py.causes.findings import with_causes
from charts_py.causes.fleet_overrides import FleetOverrides
from charts_py.commands import exit_codes
from charts_py.commands.region_options import add_arguments as add_arguments
from charts_py.commands.region_options import select_region
from charts_py.contract.argocd.objects import is_crd
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.user_error import UserError
from charts_py.fleet.read import read_sources
from charts_py.generated_files.region_files import read_region_manifests
from charts_py.kubectl import MAX_CONCURRENT_REQUESTS, RequestSender
from charts_py.review.fleet import dry_run
from charts_py.synth.progress import Progress, stderr_progress
from charts_py.synth.streams import print_json, print_output

HELP = "validate a region's generated manifests with a server-side dry run, which changes nothing"
EXAMPLE = "novacron dry-run production/us-east-1 --context us-east-1"
EXIT_CODES = (exit_codes.failed_if("the cluster rejected an object"),)

_NAMESPACE_PATH: Final = "/api/v1/namespaces/{}"


def run(arguments: argparse.Namespace) -> int:
    root: Path = arguments.root
    region = select_region(root, arguments.region)
    files = read_region_manifests(root, region.path)
    kubectl = contexts.for_reading(root, region, arguments.context)
    sources = read_sources(root / "fleet")
    # Server-side apply removes the fields that their manager no longer sends, so use the real manager.
    manager = "argocd-controller" if region.synced_by_argocd else "kubectl"
    with (
        stderr_progress(as_json=arguments.json) as progress,
        ThreadPoolExecutor(MAX_CONCURRENT_REQUESTS) as pool,
    ):
        findings = list(_DryRun(kubectl.connect(), pool, manager, region.path, files).run(progress))

    overrides = FleetOverrides(root / "fleet", sources, {region.path: list(files.values())})
    findings = with_causes(map(overrides.with_cause, findings), sources)
    file_by_object = {ObjectId.of(manifest): file for file, manifest in files.items()}
    if arguments.json:
        entries = [
            {
                "how": each.rule,
                "file": file_by_object[each.object],
                "object": str(each.object),
                "field": each.field,
                "message": each.message,
                "cause": str(each.cause) if each.cause else None,
            }
            for each in findings
        ]
        data = {"region": region.path, "context": kubectl.context, "objects": len(files), "findings": entries}
        print_json(data)
    else:
        print_output(_format_text(findings, file_by_object, f"{region.path} (context {kubectl.context})"))
    return exit_codes.CHECK_FAILED if any(each.rule == _REFUSED for each in findings) else exit_codes.OK


_REFUSED, _WARNING, _NOT_TRIED = "refused", "warning", "not tried"
"""The outcomes of a dry run. Each one is the rule of its findings."""


@dataclass
class _DryRun:
    """Applies each object with `dryRun=All`, starting with the CRDs."""

    request: RequestSender
    pool: ThreadPoolExecutor
    manager: str
    region: str
    files: Mapping[str, Manifest]

    def run(self, progress: Progress) -> Iterator[Finding]:
        self._generated_crds = dry_run.crd_kinds(self.files.values())
        self._groups = {each["name"] for each in self._get_all(["/apis"])["/apis"]["groups"]}
        versions = {each["apiVersion"] for each in self.files.values()}
        resource_lists = self._get_all(map(dry_run.discovery_path, versions))
        self._kinds = {
            each: dry_run.served_kinds(resource_lists[dry_run.discovery_path(each)]) for each in versions
        }
        namespaces = {each["metadata"].get("namespace") for each in self.files.values()} - {None}
        self._namespaces = self._get_all(map(_NAMESPACE_PATH.format, namespaces))
        progress.phase("server-side dry run", len(self.files), f"{len(self.files)} objects")
        self._outdated_crds: set[str] = set()
        crds = {file for file, each in self.files.items() if is_crd(each)}
        for files in (crds, self.files.keys() - crds):
            for file, findings in zip(sorted(files), self.pool.map(self._apply, sorted(files)), strict=True):
                progress.advance(file)
                yield from findings

    def _get_all(self, paths: Iterable[str]) -> dict[str, Any]:
        """Fetch the paths concurrently and return each response body, or None for a 404."""
        sorted_paths = sorted(paths)
        responses = dict(
            zip(sorted_paths, self.pool.map(partial(self.request, "GET"), sorted_paths), strict=True)
        )
        for path, response in responses.items():
            if not response.ok and response.status != HTTPStatus.NOT_FOUND:
                raise UserError(f"API discovery failed for {path}: {response.body.get('message')}")
        return {path: response.body if response.ok else None for path, response in responses.items()}

    def _apply(self, file: str) -> list[Finding]:
        manifest = self.files[file]
        identity = ObjectId.of(manifest)

        def finding(outcome: str, message: str, field: str = "") -> Finding:
            return Finding(outcome, message, cluster=self.region, object=identity, field=field)

        api_version, kind = manifest["apiVersion"], (identity.group, identity.kind)
        resource = self._kinds[api_version].get(identity.kind)
        if resource is None:
            if reason := dry_run.pending_crd_reason(kind, self._generated_crds, self._groups):
                return [finding(_NOT_TRIED, reason)]
            message = f"the cluster does not serve {identity.kind} in {api_version}"
            return [finding(_REFUSED, message, "apiVersion")]
        namespace, name = identity.namespace, identity.name
        if namespace and self._namespaces[_NAMESPACE_PATH.format(namespace)] is None:
            # The namespace does not exist yet. Use another one, and a name that no object there has.
            namespace, name = dry_run.FALLBACK_NAMESPACE, f"{name[:40]}-{token_hex(4)}"
            manifest = {
                **manifest,
                "metadata": {**manifest["metadata"], "namespace": namespace, "name": name},
            }
        path = dry_run.object_path(manifest, resource, namespace=namespace, name=name)
        before = self.request("GET", path) if is_crd(manifest) else None
        options = f"?dryRun=All&force=true&fieldValidation=Strict&fieldManager={self.manager}"
        response = self.request("PATCH", path + options, manifest)
        if before is not None and response.ok and before.generation != response.generation:
            self._outdated_crds.add(identity.name)
        warnings = [finding(_WARNING, message) for message in response.warnings]
        if response.ok:
            return warnings
        if self._generated_crds.get(kind) in self._outdated_crds:
            return [finding(_NOT_TRIED, "this change also updates their CRD, which must be applied first")]
        field, message = dry_run.parse_rejection(response.body)
        if dry_run.FORBIDDEN_MESSAGE in message:
            raise UserError(f"{message}; a dry run needs the same permissions as applying the manifests")
        return [*warnings, finding(_REFUSED, message.replace(name, identity.name), field)]


def _format_text(findings: Iterable[Finding], file_by_object: Mapping[ObjectId, str], target: str) -> str:
    lines = []
    reasons = Counter[str]()
    refused = 0
    for finding in findings:
        if finding.rule == _NOT_TRIED:
            reasons[finding.message] += 1
            continue
        refused += finding.rule == _REFUSED
        lines += [
            f"{finding.rule}: {file_by_object[finding.object]}: {finding.object}",
            f"    {finding.message}",
        ]
        lines += [f"    {finding.cause}"] if finding.cause else []
    lines += [
        f"skipped {number} of {len(file_by_object)} objects: {reason}" for reason, number in reasons.items()
    ]
    tried = len(file_by_object) - reasons.total()
    return "\n".join([*lines, f"{target}: {tried} objects checked, {refused} refused; nothing changed"])
