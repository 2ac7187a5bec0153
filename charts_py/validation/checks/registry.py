"""The list of all validation rules, and the functions that run them on a cluster or on Argo CD objects."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from types import ModuleType
from typing import Any, Final

from charts_py.contract.accessors import identify, text
from charts_py.contract.external import ExternalObject
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.region import Region
from charts_py.contract.repository import ARGOCD
from charts_py.resources.argocd import rollout
from charts_py.resources.prerequisites.externals import externals
from charts_py.validation.checks import (
    dns_owners,
    gateway_backends,
    gateway_ports,
    patches,
    standbys,
    synced_objects,
    waivers,
)
from charts_py.validation.checks.argocd_view import ArgoView, ChartNamespaces, Files, index_directories
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.memo import Memo
from charts_py.validation.checks.rule import Rule, RuleSeverity, rule, violation
from charts_py.validation.checks.rules import (
    api_server,
    argocd,
    backup,
    backup_intervals,
    backup_volumes,
    blocked_traffic,
    config,
    consensus,
    consensus_clients,
    credentials,
    health,
    images,
    lifetimes,
    mesh,
    monitoring,
    network,
    nodes,
    pod_security,
    public_hosts,
    rbac,
    references,
    rollouts,
    routes,
    scaling,
    secret_store,
    sidecar_routes,
    sizing,
    uniqueness,
    workloads,
)
from charts_py.validation.schemas.check import RULE, RULE_MISSING, RULE_NOT_EVALUATED


def _rules_in(*modules: ModuleType) -> Iterator[Rule]:
    for module in modules:
        yield from (each for each in vars(module).values() if isinstance(each, Rule))


@rule("external-unused", RuleSeverity.ERROR)
def external_unused(view: ClusterView) -> Iterator[Finding]:
    """Every object that is declared as external is referenced by a manifest and is not itself a manifest.

    An entry under `existing` may be unreferenced.
    """
    # No rule requires the pull Secrets of a ServiceAccount to exist, so none has recorded them.
    used = view.used_externals | {
        ObjectId(group="", kind="Secret", namespace=account.namespace, name=text(name))
        for account, _, name in view.fields("ServiceAccount", "imagePullSecrets[].name")
    }
    for identity, item in view.external.items():
        if identity in view.by_id:
            reason = (
                "the generated manifests also contain it. Remove the object from the manifests, or change "
                "the setting or `existing` entry that refers to it."
            )
        elif item.needed and identity not in used:
            reason = "nothing refers to it. Remove the declaration."
        else:
            continue
        yield violation(
            identity, "metadata.name", f"the object is declared as provided by {item.owner}, but {reason}"
        )


RULES: Final = (
    *_rules_in(uniqueness, config, workloads, scaling, network, mesh, monitoring, rbac, api_server, backup),
    *references.RULES,
    *_rules_in(secret_store),
    *_rules_in(rollouts, consensus, nodes, health, pod_security, credentials, images),
    *_rules_in(blocked_traffic, lifetimes, sizing, routes, backup_intervals, backup_volumes),
    *_rules_in(consensus_clients, sidecar_routes, public_hosts),
    # This rule must run last, because the other rules record which external objects are referenced.
    external_unused,
)
_PER_OBJECT_RULES: Final = tuple(rule for rule in RULES if rule.per_object)
_CLUSTER_RULES: Final = tuple(rule for rule in RULES if not rule.per_object)
ARGOCD_RULES: Final = tuple(_rules_in(argocd))

_UNIDENTIFIED: Final = "object-unidentified"
_COUNT_MISMATCH: Final = "object-count-mismatch"
MANIFEST_INVALID: Final = "manifest-invalid"
SOURCE_NOT_RENDERED: Final = "source-not-rendered"
APPLICATION_REPEATED: Final = "argo-application-repeated"
APPLICATION_NAMESPACE: Final = "argo-application-namespace-not-allowed"
NOT_DETERMINISTIC: Final = "app-not-deterministic"
DEPENDENCY_IGNORED: Final = "dependency-not-ordered"
INVALID_SETTING: Final = "checks-rule-invalid"

_RULES_OF_OTHER_STEPS: Final = (
    Rule(_UNIDENTIFIED, RuleSeverity.ERROR, "Every object has apiVersion, kind and metadata.name."),
    Rule(_COUNT_MISMATCH, RuleSeverity.ERROR, "Every object is written to exactly one file."),
    Rule(
        NOT_DETERMINISTIC,
        RuleSeverity.ERROR,
        "The app in fleet/app/ produces the same objects every time it runs.",
    ),
    Rule(
        MANIFEST_INVALID,
        RuleSeverity.ERROR,
        "Every manifest file that novacron validate reads can be parsed and repeats no key.",
    ),
    Rule(
        SOURCE_NOT_RENDERED,
        RuleSeverity.ERROR,
        "Every source can be rendered, so that novacron validate sees all objects.",
    ),
    Rule(
        APPLICATION_REPEATED,
        RuleSeverity.ERROR,
        "No ApplicationSet generates two Applications with the same name.",
        refused=True,
    ),
    Rule(
        APPLICATION_NAMESPACE,
        RuleSeverity.ERROR,
        "Every Application's namespace is among its project's sourceNamespaces.",
        refused=True,
    ),
    Rule(RULE, RuleSeverity.ERROR, "Every object conforms to the schema of its kind.", refused=True),
    Rule(
        RULE_MISSING,
        RuleSeverity.ERROR,
        "Every kind has a schema: from Kubernetes, an add-on, a CRD among the manifests, or schemas/.",
    ),
    Rule(
        RULE_NOT_EVALUATED, RuleSeverity.ADVICE, "NovaCron can compile each CRD pattern that a value needs."
    ),
    Rule(
        INVALID_SETTING,
        RuleSeverity.ERROR,
        "Every key under checks.rules is a rule whose severity can be changed.",
    ),
    Rule(
        DEPENDENCY_IGNORED, RuleSeverity.ADVICE, "Argo CD can respect every add_dependency call of the app."
    ),
    *patches.RULES,
    *synced_objects.RULES,
    standbys.RULE,
    dns_owners.RULE,
    gateway_backends.RULE,
    gateway_ports.RULE,
    *waivers.RULES,
)

RULES_BY_ID: Final = {rule.id: rule for rule in (*RULES, *ARGOCD_RULES, *_RULES_OF_OTHER_STEPS)}
RULE_DOCS: Final = {rule.id: rule.doc for rule in RULES_BY_ID.values()}
"""The description of every rule by its ID, including the rules about waivers."""


def run(
    cluster: str,
    objects: Sequence[Manifest],
    external: Sequence[ExternalObject] = (),
    kubernetes: str = Region.kubernetes,
    memo: Memo | None = None,
    *,
    in_fleet: bool = True,
    synced_by_argocd: bool = True,
) -> list[Finding]:
    """Validate all objects of one cluster, named `<environment>/<region>`, and return sorted findings.

    A malformed object never raises an exception. The schema check reports it, and the rules skip the fields
    that they cannot read. Pass one `memo` for all clusters of a run, so that they share the results for the
    objects that they have in common.
    """
    memo = memo or Memo()
    identified: list[tuple[ObjectId, Manifest]] = []
    findings: list[Finding] = []
    for index, manifest in enumerate(objects):
        identity = memo.call(identify, manifest)
        if identity is not None:
            identified.append((identity, manifest))
        else:
            name = text(manifest, "metadata", "name") or f"object {index}"
            item = ObjectId(group="", kind=text(manifest, "kind") or "?", namespace="", name=name)
            message = (
                "apiVersion, kind and metadata.name must be non-empty strings, because they determine the "
                "object's file name."
            )
            findings.append(
                Finding(_UNIDENTIFIED, message, cluster=cluster, object=item, field="metadata.name")
            )
    view = ClusterView(identified, external, kubernetes, memo, in_fleet=in_fleet)
    findings += _per_object_findings(cluster, view)
    if not synced_by_argocd:
        findings = [each for each in findings if each.rule != lifetimes.self_deleting_object.id]
    return sorted([*findings, *_apply_rules(cluster, _CLUSTER_RULES, view)])


@dataclass
class _ObjectResult:
    """The findings of the per-object rules for one manifest, or None if no cluster has checked it yet."""

    findings: list[Finding] | None = None


def _new_result(_: Manifest) -> _ObjectResult:
    return _ObjectResult()


def _per_object_findings(cluster: str, view: ClusterView) -> Iterator[Finding]:
    """Yield the findings of the per-object rules, which run only on objects that no earlier cluster had."""
    if len(view.by_id) < len(view.objects):  # An identity does not tell which duplicate has a finding.
        yield from _apply_rules(cluster, _PER_OBJECT_RULES, view)
        return
    unchecked = []
    new_findings: dict[ObjectId, list[Finding]] = {}
    for identity, manifest in view.objects:
        result = view.memo.call(_new_result, manifest)
        if result.findings is None:
            unchecked.append((identity, manifest))
            result.findings = new_findings[identity] = []
        else:
            yield from [replace(finding, cluster=cluster) for finding in result.findings]
    for finding in _apply_rules(cluster, _PER_OBJECT_RULES, ClusterView(unchecked, memo=view.memo)):
        new_findings[finding.object].append(finding)
        yield finding


def run_region(
    region: Region, objects: Sequence[Manifest], omitted: Collection[ObjectId], memo: Memo | None = None
) -> list[Finding]:
    """Validate the objects in a region's cluster, and the region's `patches`.

    `omitted` lists the objects that a patch deletes or that an `existing` entry replaces.
    """
    targets = [*map(ObjectId.of, objects), *omitted] if region.patches else []
    return [
        *run(
            region.path,
            objects,
            externals(region),
            region.kubernetes,
            memo,
            synced_by_argocd=region.synced_by_argocd,
        ),
        *gateway_backends.findings(region, objects),
        *gateway_ports.findings(region, objects),
        *patches.patch_findings(region.path, region.patches, targets),
    ]


def _apply_rules(cluster: str, rules: Sequence[Rule], view: Any) -> Iterator[Finding]:
    return (finding for rule in rules for finding in rule.findings(view, cluster))


def run_argocd(
    files: Files,
    path_prefixes: Collection[str] = (),
    foreign_projects: Collection[str] = (),
    chart_namespaces: ChartNamespaces | None = None,
) -> list[Finding]:
    """Validate the objects of every Argo CD instance (under `argocd/`) against the files that they sync.

    Args:
        files: All files, by their path relative to the fleet's directory.
        path_prefixes: The paths by which Argo CD refers to that directory, if it is not the Git root.
        foreign_projects: The names of AppProjects that the user manages.
        chart_namespaces: As for `ArgoView`.
    """
    findings: list[Finding] = []
    directories = index_directories(files)
    for name, argocd_files in argocd_instances(files).items():
        region = "" if name == ARGOCD else name
        view = ArgoView(argocd_files, directories, region, path_prefixes, foreign_projects, chart_namespaces)
        findings += _apply_rules(name, ARGOCD_RULES, view)
    return sorted(findings)


def argocd_instances(files: Files) -> Mapping[str, Files]:
    """Group files by Argo CD instance. As in findings, the key is the region, or `argocd` for the hub."""
    by_instance: dict[str, dict[str, Sequence[Manifest]]] = {}
    for path, manifests in files.items():
        parts = path.split("/")
        if parts[0] == ARGOCD and len(parts) > 1:
            is_regional = len(parts) > 3 and parts[1] not in ("applicationsets", rollout.DIRECTORY)
            by_instance.setdefault("/".join(parts[1:3]) if is_regional else ARGOCD, {})[path] = manifests
    return by_instance


def check_file_count(cluster: str, objects: int, files: Sequence[str]) -> list[Finding]:
    """Return one finding if the number of distinct files differs from the number of objects, or else none.

    Names that differ only in case count as one, because they are the same file on some file systems.
    """
    counts = Counter(name.casefold() for name in files)
    if objects == len(files) == len(counts):
        return []
    duplicates = sorted(name for name, count in counts.items() if count > 1)
    detail = f"; duplicate file names: {', '.join(duplicates)}" if duplicates else ""
    message = (
        f"{objects} objects produced {len(counts)} distinct files{detail}. Nothing was written. Give every "
        "object a unique name."
    )
    item = ObjectId(group="", kind="Cluster", namespace="", name=cluster)
    return [Finding(_COUNT_MISMATCH, message, cluster=cluster, object=item)]
