"""RBAC rules: the subjects of role bindings, and privilege escalation through pod exec."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from charts_py.contract.accessors import mapping, mappings, text, texts, walk
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest, ObjectId
from charts_py.validation.checks.cluster_view import ClusterView
from charts_py.validation.checks.pods import PodTemplate
from charts_py.validation.checks.rule import RuleSeverity, rule, violation

BINDINGS: Final = "RoleBinding.rbac.authorization.k8s.io ClusterRoleBinding.rbac.authorization.k8s.io"
SERVICE_ACCOUNT_GROUP_PREFIX: Final = "system:serviceaccounts:"


@rule("role-subject-missing", RuleSeverity.REFERENCE)
def role_subject_missing(view: ClusterView) -> Iterator[Finding]:
    """Every ServiceAccount that a role binding names exists."""
    for identity, field, subject in view.fields(BINDINGS, "subjects[]"):
        name = text(subject, "name")
        if text(subject, "kind") == _SERVICE_ACCOUNT:
            namespace = text(subject, "namespace") or identity.namespace
            yield from view.check_reference(identity, field, _SERVICE_ACCOUNT, namespace, name)
        elif name.startswith(SERVICE_ACCOUNT_GROUP_PREFIX):
            namespace = name.removeprefix(SERVICE_ACCOUNT_GROUP_PREFIX)
            yield from view.check_reference(identity, f"{field}.name", "Namespace", "", namespace)


_READ: Final = frozenset({"get", "list", "watch"})
_WRITE: Final = frozenset({"create", "update", "patch"})
_SERVICE_ACCOUNT: Final = "ServiceAccount"


@dataclass(frozen=True, eq=False)
class Privilege:
    """An RBAC permission that can be used to gain other permissions."""

    group: str
    resources: str
    """Separated by spaces."""
    verbs: Collection[str]
    description: str
    """What the permission allows, as a phrase that follows "may"."""


POD_EXEC: Final = Privilege("", "pods/exec pods/attach", ("get", "create"), "run commands in pods")

# From the Kubernetes RBAC good practices. Running a command in a pod gives its ServiceAccount's permissions.
PRIVILEGES: Final = (
    POD_EXEC,
    Privilege("", "pods/ephemeralcontainers", ("update", "patch"), "add containers to pods"),
    Privilege("", "secrets", _READ, "read Secrets"),
    Privilege("", "serviceaccounts/token", ("create",), "create tokens for other ServiceAccounts"),
    Privilege("", "pods replicationcontrollers", _WRITE, "start pods as any ServiceAccount"),
    Privilege(
        "apps", "deployments statefulsets daemonsets replicasets", _WRITE, "start pods as any ServiceAccount"
    ),
    Privilege("batch", "jobs cronjobs", _WRITE, "start pods as any ServiceAccount"),
    Privilege("argoproj.io", "rollouts", _WRITE, "start pods as any ServiceAccount"),
    Privilege("", "persistentvolumes", _WRITE, "mount node disks"),
    Privilege("", "nodes/proxy", (*_READ, *_WRITE), "run commands in all pods of a node"),
    Privilege(
        "", "namespaces", ("update", "patch"), "exempt a namespace from Pod Security and network policies"
    ),
    Privilege("", "users groups serviceaccounts", ("impersonate",), "impersonate other users"),
    Privilege("authentication.k8s.io", "userextras uids", ("impersonate",), "impersonate other users"),
    Privilege(
        "rbac.authorization.k8s.io", "roles clusterroles", ("escalate", "bind"), "grant itself any permission"
    ),
    Privilege(
        "certificates.k8s.io",
        "certificatesigningrequests/approval",
        ("update", "patch"),
        "approve certificates of other users",
    ),
    Privilege("certificates.k8s.io", "signers", ("approve", "sign"), "approve certificates of other users"),
    Privilege(
        "admissionregistration.k8s.io",
        "mutatingwebhookconfigurations validatingwebhookconfigurations",
        _WRITE,
        "intercept and modify all API writes",
    ),
    Privilege("velero.io", "restores", ("create",), "overwrite any object by restoring a backup"),
    Privilege("velero.io", "downloadrequests", (*_READ, "create"), "read backups, including their Secrets"),
)

_PRIVILEGED_BUILT_IN_ROLES: Final = ("cluster-admin", "admin", "edit")
"""The ClusterRoles that every API server creates and that grant such privileges."""


def granted_privileges(rules: Iterable[Mapping[str, Any]]) -> list[Privilege]:
    """Return the entries of PRIVILEGES that a role's rules grant.

    resourceNames is ignored, because it only determines which Secret or node can be abused.
    """
    granted: set[Privilege] = set()
    for entry in rules:
        granted |= _granted_by(*[tuple(texts(entry, field)) for field in ("apiGroups", "resources", "verbs")])
    return [privilege for privilege in PRIVILEGES if privilege in granted]


@cache
def _granted_by(
    groups: tuple[str, ...], resources: tuple[str, ...], verbs: tuple[str, ...]
) -> set[Privilege]:
    """Return the PRIVILEGES that one RBAC rule grants. Cached, because regions share roles."""
    granted = set()
    for privilege in PRIVILEGES:
        names = privilege.resources.split()
        wildcards = [f"*/{name.partition('/')[2]}" for name in names if "/" in name]
        required = ((groups, [privilege.group]), (resources, [*names, *wildcards]), (verbs, privilege.verbs))
        if all(set(listed) & {"*", *values} for listed, values in required):
            granted.add(privilege)
    return granted


@rule("command-gives-more-rights", RuleSeverity.DEFAULT_ERROR)
def command_gives_more_rights(view: ClusterView) -> Iterator[Finding]:
    """No user or group can escalate privileges by running commands in a pod.

    They could if the pod's ServiceAccount had permissions that they lack.
    """
    # Of the accesses that have the same effect, only the first one can appear in a message.
    distinct: dict[str, dict[object, tuple[int, _ExecAccess]]] = {}
    for position, access in enumerate(_exec_accesses(view)):
        distinct.setdefault(access.namespace, {}).setdefault(access.grants, (position, access))
    for pod in view.pods:
        accesses = dict([*distinct.get("", {}).values(), *distinct.get(pod.namespace, {}).values()])
        if not accesses or not _mounts_token(view, pod):
            continue
        grants = list(_service_account_grants(view, pod))
        for position in sorted(accesses) if grants else ():
            access = accesses[position]
            extra = [grant for grant in grants if not access.covers(grant)]
            if extra:
                problem = (
                    f"ServiceAccount {pod.service_account} may {extra[0][1]}, and {access.subjects} can gain "
                    "that permission by running commands in these pods"
                )
                fix = (
                    "move the pods to their own namespace, remove the permission, or set "
                    "automountServiceAccountToken to false if the pods do not need the token"
                )
                yield violation(pod.owner, f"{pod.spec_field}.serviceAccountName", problem, fix)
                break


_Grant = tuple[str, str]
"""The namespace of a granted privilege (empty for all namespaces), and the privilege's description."""


@dataclass(frozen=True, kw_only=True)
class _ExecAccess:
    """Users and groups that a role binding allows to run commands in pods."""

    subjects: str
    namespace: str
    grants: tuple[frozenset[_Grant], ...]
    """The privileges that each of the subjects already has."""

    def covers(self, grant: _Grant) -> bool:
        """Return whether every subject has the privilege, either in its namespace or cluster-wide."""
        _, description = grant
        return all(grant in held or ("", description) in held for held in self.grants)


def _exec_accesses(view: ClusterView) -> Iterator[_ExecAccess]:
    """Yield the pod exec access that each role binding gives to users and groups.

    Roles that are not among the manifests, such as cluster-admin, are skipped. A subject that may already do
    everything gains nothing from pod exec.
    """
    for identity, binding in view.of_kinds(BINDINGS):
        subjects = [(kind, name) for kind, name in _humans(binding) if not name.startswith("system:")]
        granted = _bound_privileges(view, identity, binding) if subjects else []
        if POD_EXEC in granted:
            shared = frozenset((identity.namespace, privilege.description) for privilege in granted)
            held = view.derived(_subject_grants)
            yield _ExecAccess(
                subjects=", ".join(name for _, name in subjects),
                namespace=identity.namespace,
                grants=tuple(shared.union(held[subject]) for subject in subjects),
            )


def _subject_grants(view: ClusterView) -> Mapping[tuple[str, str], set[_Grant]]:
    """Return the privileges of each user and group by kind and name, unless resourceNames limits them."""
    grants: dict[tuple[str, str], set[_Grant]] = {}
    for identity, binding in view.of_kinds(BINDINGS):
        subjects = _humans(binding)
        privileges = _bound_privileges(view, identity, binding, unlimited_only=True) if subjects else []
        for subject in subjects:
            held = grants.setdefault(subject, set())
            held.update((identity.namespace, privilege.description) for privilege in privileges)
    return grants


def _humans(binding: Manifest) -> list[tuple[str, str]]:
    """Return the kind and name of each user and group among the subjects of a binding."""
    subjects = [(text(subject, "kind"), text(subject, "name")) for subject in mappings(binding, "subjects")]
    return [(kind, name) for kind, name in subjects if kind in ("User", "Group")]


def _service_account_grants(view: ClusterView, pod: PodTemplate) -> Iterator[_Grant]:
    by_subject = view.derived(_bindings_by_subject)
    subjects = (
        (pod.namespace, pod.service_account),
        f"{SERVICE_ACCOUNT_GROUP_PREFIX}{pod.namespace}",
        SERVICE_ACCOUNT_GROUP_PREFIX.removesuffix(":"),
    )
    bindings: dict[int, tuple[ObjectId, Manifest]] = {}
    for subject in subjects:
        bindings |= by_subject.get(subject, {})
    for position in sorted(bindings):
        identity, binding = bindings[position]
        if text(binding, "roleRef", "name") in _PRIVILEGED_BUILT_IN_ROLES:
            yield identity.namespace, "do nearly everything"
        for privilege in _bound_privileges(view, identity, binding):
            yield identity.namespace, privilege.description


def _bindings_by_subject(view: ClusterView) -> Mapping[object, dict[int, tuple[ObjectId, Manifest]]]:
    """Return the bindings by position, for a ServiceAccount's (namespace, name) or another subject's name."""
    by_subject: dict[object, dict[int, tuple[ObjectId, Manifest]]] = {}
    for position, (identity, binding) in enumerate(view.of_kinds(BINDINGS)):
        for subject in mappings(binding, "subjects"):
            name = text(subject, "name")
            namespace = text(subject, "namespace") or identity.namespace
            key = (namespace, name) if subject.get("kind") == _SERVICE_ACCOUNT else name
            by_subject.setdefault(key, {})[position] = identity, binding
    return by_subject


def _bound_privileges(
    view: ClusterView, identity: ObjectId, binding: Mapping[str, Any], *, unlimited_only: bool = False
) -> Sequence[Privilege]:
    """Return the privileges of a binding's role, or none if the role is not among the manifests.

    `unlimited_only` skips the rules that have resourceNames.
    """
    role = mapping(binding, "roleRef")
    namespace = identity.namespace if role.get("kind") == "Role" else ""
    manifest = view.get(f"{role.get('kind')}.rbac.authorization.k8s.io", namespace, text(role, "name"))
    return view.memo.call(_role_privileges, manifest, unlimited_only)


def _role_privileges(role: Manifest | None, unlimited_only: bool) -> Sequence[Privilege]:
    rules = mappings(role, "rules")
    return granted_privileges(each for each in rules if not (unlimited_only and each.get("resourceNames")))


def _mounts_token(view: ClusterView, pod: PodTemplate) -> bool:
    projected = walk(pod.spec, "volumes[].projected.sources[].serviceAccountToken")
    if any(token is not None for _, token in projected):
        return True
    account = view.get(_SERVICE_ACCOUNT, pod.namespace, pod.service_account) or {}
    automount = pod.spec.get("automountServiceAccountToken", account.get("automountServiceAccountToken"))
    return automount is not False
