"""Risks of deleting an Application, and of changing what an AppProject allows."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mapping, value_at
from charts_py.contract.argocd import objects as argo
from charts_py.contract.argocd.application import ArgoApplication
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.resources.argocd.projects import Grants
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import APPLICATION, PROJECT, ObjectReview
from charts_py.review.rule_registry import on_apply, on_prune

_MAX_LISTED: Final = 5
_HOOK_SUPPORT_KINDS: Final = frozenset(
    {"ServiceAccount", "Role", "RoleBinding", "ClusterRole", "ClusterRoleBinding", "ConfigMap", "Secret"}
)
"""Hooks of these kinds run nothing. They only serve the pods of another hook."""
_RECORD_ADVICE: Final = (
    "make sure that every region has synced the removal; novacron leftovers checks a cluster"
)
EMPTIED_RISK: Final = Finding(
    RiskRule.APPLICATION_EMPTIED,
    "its Application has no objects left, and Argo CD prunes them all",
    "make sure that you mean to remove all of them, and that no condition or path is mistyped",
)


def broken_source_risk(source: str, error: str, fix: str) -> Finding:
    """Return the risk of a change after which Argo CD cannot render `source`, a noun phrase."""
    return Finding(
        RiskRule.OBJECT_REFUSED, f"Argo CD cannot render {source}, so it stops syncing: {error}", fix
    )


def repaired_source_risk(source: str) -> Finding:
    return Finding(
        RiskRule.NOT_EVALUATED,
        f"the change repairs {source}, which is broken at the base commit, so its objects are not compared",
        "check what changed since the last commit that Argo CD synced, because the next sync applies it all",
        severity=Severity.WARNING,
    )


def unreadable_risks(setting: str, *, before: str, after: str) -> Iterator[Finding]:
    """Report a changed setting that a rule cannot read. `before` and `after` say why, or are empty."""
    if after:
        problem = f"the change to {setting} was not evaluated, because {after}"
        yield Finding(RiskRule.NOT_EVALUATED, problem, "write it in the form that NovaCron generates")
    elif before:
        problem = f"the change to {setting} was not evaluated, because at the base commit {before}"
        yield Finding(RiskRule.NOT_EVALUATED, problem, "check the new value", severity=Severity.WARNING)


def delete_hook_risks(objects: Iterable[Manifest]) -> tuple[Finding, ...]:
    """Return the risks of deleting an Application whose sources contain these objects."""
    hooks = set()
    for manifest in objects:
        if argo.is_delete_hook(manifest) and manifest["kind"] not in _HOOK_SUPPORT_KINDS:
            hooks.add(str(ObjectId.of(manifest)))
    if not hooks:
        return ()
    consequence = (
        f"deleting the Application runs its delete hooks, even beside workloads that stay: "
        f"{join_truncated(sorted(hooks), _MAX_LISTED)}"
    )
    fix = "remove the hooks, and let every cluster sync that change before you delete the Application"
    return (Finding(RiskRule.DELETE_HOOK_RUNS, consequence, fix),)


@on_prune
def application_deleted(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(APPLICATION, "ApplicationSet.argoproj.io") or review.old is None:
        return
    application = ArgoApplication(manifest=review.old)
    if review.is_a(APPLICATION):
        # A rollout cascades only to the regions' Applications, which have their own verdicts.
        is_rollout = review.built_in and labels.REGION not in mapping(review.old, "metadata", "labels")
        cascades = application.cascades and not is_rollout
    else:
        preserves = value_at(review.old, "spec", "syncPolicy", "preserveResourcesOnDeletion")
        cascades = not preserves and not review.built_in
    deploys_chart = any("chart" in fields for fields in review.configurations[0].values())
    if cascades:
        yield Finding(
            RiskRule.DATA_DELETED,
            "its resources finalizer makes Argo CD delete everything that it deployed, including PVCs",
            "to keep them, remove the finalizer or set preserveResourcesOnDeletion, and let that sync first",
        )
    elif deploys_chart or not review.built_in:  # The objects of the others have their own verdicts.
        consequence = "the objects that it deployed keep running, and receive no updates"
        yield Finding(RiskRule.LEFT_RUNNING, consequence, "delete them manually when you no longer need them")
    elif application.automates("allowEmpty"):
        consequence = "the objects that this emptied Application has not pruned yet stay in the cluster"
        yield Finding(RiskRule.RECORD_DROPPED, consequence, _RECORD_ADVICE, severity=Severity.WARNING)


@on_apply
def handover_record_dropped(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a(APPLICATION) and review.updated:
        old, new = (argo.annotation_values(side, labels.HANDOVER) for side in (review.old, review.new))
        if old - new:
            consequence = (
                "its previous owner can delete it or revert its objects where the handover is incomplete"
            )
            fix = "make sure that its rollout has reached every region"
            yield Finding(RiskRule.RECORD_DROPPED, consequence, fix, severity=Severity.WARNING)


@on_apply
def project_narrowed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.is_a(PROJECT) and review.built_in and review.updated):
        return
    old, new = Grants.of_project(review.old), Grants.of_project(review.new)
    clusters = {cluster for cluster, _ in new.namespaces}
    lost = {kind for _, kind in old.kinds - new.kinds}
    lost |= {f"{kind} {name}" for _, kind, name in old.cluster_objects - new.cluster_objects}
    lost |= {f"the namespace {name}" for _, name in old.within(clusters).namespaces - new.namespaces}
    if lost:
        listed = join_truncated(sorted(lost), _MAX_LISTED)
        consequence = (
            f"the project stops allowing {listed}, so Argo CD can no longer prune what is left there"
        )
        yield Finding(RiskRule.RECORD_DROPPED, consequence, _RECORD_ADVICE, severity=Severity.WARNING)


@on_apply
def project_enters_other_namespace(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Compare a hand-written AppProject with the others. `review/fleet/` compares the generated ones."""
    if review.is_a(PROJECT) and not review.built_in:
        projects = {
            ObjectId.of(project).name: Grants.of_project(project) for project in cluster.remaining(PROJECT)
        }
        projects |= {other.object.name: Grants.of_project(other.old) for other in cluster.changed(PROJECT)}
        yield from entered_namespaces(review, projects)


def entered_namespaces(review: ObjectReview, projects: Mapping[str, Grants]) -> Iterator[Finding]:
    """Yield a risk for each namespace that an AppProject gains, and that one of `projects` already had."""
    known = Grants.of_project(review.old).namespace_names
    gained = {pair for pair in Grants.of_project(review.new).namespaces if pair[1] not in known}
    for name, grants in sorted(projects.items()):
        for namespace in sorted({namespace for _, namespace in gained & grants.namespaces}):
            yield Finding(
                RiskRule.MORE_RIGHTS,
                f"it gains the namespace {namespace} of the project {name}, so its pods can read the Secrets "
                "there",
                "use a namespace of this team, or make sure that the other team agrees",
            )
