"""RBAC: who is bound to which role, and rights that lead to more."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from charts_py.contract.manifest import ObjectId
from charts_py.tree.checks.accessors import mapping, mappings, text, texts, walk
from charts_py.tree.checks.cluster_view import ClusterView
from charts_py.tree.checks.pods import PodTemplate
from charts_py.tree.checks.rule import Problem, rule

BINDINGS: Final = "RoleBinding.rbac.authorization.k8s.io ClusterRoleBinding.rbac.authorization.k8s.io"
ACCOUNTS_OF: Final = "system:serviceaccounts:"


@rule("role-subject-missing")
def role_subject_missing(view: ClusterView) -> Iterator[Problem]:
    """Every ServiceAccount that a role binding names exists."""
    for identity, field, subject in view.fields(BINDINGS, "subjects[]"):
        name = text(subject, "name")
        if text(subject, "kind") == _ACCOUNT:
            namespace = text(subject, "namespace") or identity.namespace
            yield from view.unresolved(identity, field, _ACCOUNT, namespace, name)
        elif name.startswith(ACCOUNTS_OF):
            namespace = name.removeprefix(ACCOUNTS_OF)
            yield from view.unresolved(identity, f"{field}.name", "Namespace", "", namespace)


ALL: Final = "*"
_READ: Final = frozenset({"get", "list", "watch"})
_WRITE: Final = frozenset({"create", "update", "patch"})
_ACCOUNT: Final = "ServiceAccount"


@dataclass(frozen=True, kw_only=True)
class Power:
    """A right by which one gets others."""

    group: str
    resources: frozenset[str]
    verbs: frozenset[str]
    words: str
    """What it lets somebody do, after "may"."""

    def given_by(self, entry: Mapping[str, Any]) -> bool:
        """Whether this rule of a role gives it. A name only says whose Secret or which node it is."""
        return (
            _meets(entry, "apiGroups", {self.group})
            and _meets(entry, "resources", {*self.resources, *map(_of_any, self.resources)})
            and _meets(entry, "verbs", self.verbs)
        )


def _power(group: str, resources: str, verbs: Iterable[str], words: str) -> Power:
    return Power(group=group, resources=frozenset(resources.split()), verbs=frozenset(verbs), words=words)


COMMANDS: Final = _power("", "pods/exec pods/attach", ("get", "create"), "run commands in pods")

# As Kubernetes' good practices for RBAC list them. Whoever runs a command in a pod has its account's rights.
POWERS: Final = (
    COMMANDS,
    _power("", "pods/ephemeralcontainers", ("update", "patch"), "add containers to pods"),
    _power("", "secrets", _READ, "read Secrets"),
    _power("", "serviceaccounts/token", ("create",), "create tokens for other ServiceAccounts"),
    _power("", "pods replicationcontrollers", _WRITE, "start pods as any ServiceAccount"),
    _power(
        "apps", "deployments statefulsets daemonsets replicasets", _WRITE, "start pods as any ServiceAccount"
    ),
    _power("batch", "jobs cronjobs", _WRITE, "start pods as any ServiceAccount"),
    _power("argoproj.io", "rollouts", _WRITE, "start pods as any ServiceAccount"),
    _power("", "persistentvolumes", _WRITE, "mount node disks"),
    _power("", "nodes/proxy", (*_READ, *_WRITE), "run commands in all pods of a node"),
    _power(
        "", "namespaces", ("update", "patch"), "exempt a namespace from Pod Security and network policies"
    ),
    _power("", "users groups serviceaccounts", ("impersonate",), "impersonate other users"),
    _power("authentication.k8s.io", "userextras uids", ("impersonate",), "impersonate other users"),
    _power(
        "rbac.authorization.k8s.io", "roles clusterroles", ("escalate", "bind"), "grant itself any permission"
    ),
    _power(
        "certificates.k8s.io",
        "certificatesigningrequests/approval",
        ("update", "patch"),
        "approve certificates of other users",
    ),
    _power("certificates.k8s.io", "signers", ("approve", "sign"), "approve certificates of other users"),
    _power(
        "admissionregistration.k8s.io",
        "mutatingwebhookconfigurations validatingwebhookconfigurations",
        _WRITE,
        "intercept and modify all API writes",
    ),
    _power("velero.io", "restores", ("create",), "overwrite any object by restoring a backup"),
    _power("velero.io", "downloadrequests", (*_READ, "create"), "read backups, including their Secrets"),
)

_OF_KUBERNETES: Final = ("cluster-admin", "admin", "edit")
"""ClusterRoles that each API server makes and that have such rights."""


def powers(rules: Iterable[Mapping[str, Any]]) -> list[Power]:
    given = [_powers_of(*(tuple(texts(entry, field)) for field in _RULE_FIELDS)) for entry in rules]
    return [power for index, power in enumerate(POWERS) if any(index in each for each in given)]


_RULE_FIELDS: Final = ("apiGroups", "resources", "verbs")


@cache
def _powers_of(*values: tuple[str, ...]) -> frozenset[int]:
    """The positions in POWERS that one rule of a role grants. Cached, because regions share roles."""
    entry = {field: list(value) for field, value in zip(_RULE_FIELDS, values, strict=True)}
    return frozenset(index for index, power in enumerate(POWERS) if power.given_by(entry))


@rule("command-gives-more-rights")
def command_gives_more_rights(view: ClusterView) -> Iterator[Problem]:
    """No user or group can escalate privileges by running commands in a pod whose ServiceAccount has
    permissions that they lack."""
    visitors = list(_visitors(view))
    for pod in view.pods:
        for visitor in visitors:
            if visitor.namespace not in (pod.namespace, "") or not _has_token(view, pod):
                continue
            if more := [what for what in _of_account(view, pod) if what not in visitor.held]:
                message = (
                    f"ServiceAccount {pod.service_account} may {more[0][1]}, and {visitor.people} can gain "
                    "that permission by running commands in these pods. Move the pods to their own "
                    "namespace, remove the permission, or set automountServiceAccountToken to false if the "
                    "pods do not need the token."
                )
                yield pod.owner, f"{pod.spec_field}.serviceAccountName", message
                break


_Held = tuple[str, str]
"""The namespace in which somebody has a right, "" for all, and the words of that right."""


@dataclass(frozen=True, kw_only=True)
class _Visitor:
    """People who may run commands in pods."""

    people: str
    namespace: str
    held: frozenset[_Held]
    """By the same role."""


def _visitors(view: ClusterView) -> Iterator[_Visitor]:
    """Whoever may do everything gets nothing by it, and is none."""
    for identity, binding in view.of(BINDINGS):
        people = [
            text(subject, "name")
            for subject in mappings(binding, "subjects")
            if subject.get("kind") in ("User", "Group") and not text(subject, "name").startswith("system:")
        ]
        given = powers(_rules(view, identity, binding)) if people else []
        if COMMANDS in given:
            yield _Visitor(
                people=", ".join(people),
                namespace=identity.namespace,
                held=frozenset((identity.namespace, power.words) for power in given),
            )


def _of_account(view: ClusterView, pod: PodTemplate) -> Iterator[_Held]:
    for identity, binding in view.of(BINDINGS):
        if any(_means(subject, identity, pod) for subject in mappings(binding, "subjects")):
            if text(binding, "roleRef", "name") in _OF_KUBERNETES:
                yield identity.namespace, "do nearly everything"
            for power in powers(_rules(view, identity, binding)):
                yield identity.namespace, power.words


def _means(subject: Mapping[str, Any], binding: ObjectId, pod: PodTemplate) -> bool:
    name = text(subject, "name")
    if subject.get("kind") == _ACCOUNT:
        where = text(subject, "namespace") or binding.namespace
        return (where, name) == (pod.namespace, pod.service_account)
    return name in (f"{ACCOUNTS_OF}{pod.namespace}", ACCOUNTS_OF.removesuffix(":"))


def _rules(view: ClusterView, identity: ObjectId, binding: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Of the role that a binding gives, if the tree has it."""
    role = mapping(binding, "roleRef")
    namespace = identity.namespace if role.get("kind") == "Role" else ""
    manifest = view.get(f"{role.get('kind')}.rbac.authorization.k8s.io", namespace, text(role, "name"))
    return mappings(manifest or {}, "rules")


def _has_token(view: ClusterView, pod: PodTemplate) -> bool:
    if any(
        token is not None for _, token in walk(pod.spec, "volumes[].projected.sources[].serviceAccountToken")
    ):
        return True
    account = view.get(_ACCOUNT, pod.namespace, pod.service_account) or {}
    said = pod.spec.get("automountServiceAccountToken", account.get("automountServiceAccountToken"))
    return said is not False


def _of_any(resource: str) -> str:
    """`*/exec` for `pods/exec`: the subresource of whatever has one."""
    _, slash, subresource = resource.partition("/")
    return f"{ALL}/{subresource}" if slash else ALL


def _meets(entry: Mapping[str, Any], field: str, wanted: Iterable[str]) -> bool:
    given = set(texts(entry, field))
    return ALL in given or not given.isdisjoint(wanted)
