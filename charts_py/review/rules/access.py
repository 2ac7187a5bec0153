"""Risks of granting more access: RBAC, Argo CD projects, admission control, databases and secrets."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, sequence, string_set, value_at
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.grouping import group_by
from charts_py.contract.kinds import is_built_in
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.wording import join_truncated
from charts_py.contract.risks import RiskRule
from charts_py.inputs.redactor import is_encrypted
from charts_py.renderers.random_marks import PREVIOUS, RANDOM
from charts_py.resources.credentials.accounts import is_account_rbac
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import (
    BINDINGS,
    EXTERNAL_SECRET,
    POLICY_BINDING,
    POSTGRESQL,
    PROJECT,
    REDIS,
    ROLES,
    ObjectReview,
)
from charts_py.review.rule_registry import on_apply
lazy from charts_py.validation.checks.rules.credentials import level_of_values, plain_values

_ESCALATING: Final = frozenset({"bind", "escalate", "impersonate"})
_ESCALATING_GROUPS: Final = frozenset(
    {
        "argoproj.io",
        "external-secrets.io",
        "helm.toolkit.fluxcd.io",
        "kustomize.toolkit.fluxcd.io",
        "kyverno.io",
        "velero.io",
    }
)
"""The controllers of these groups create arbitrary objects or fetch secrets for whoever writes to them."""
_READING: Final = frozenset({"get", "list", "watch"})
_SENSITIVE: Final = frozenset({"secrets", "pods/exec", "nodes/proxy", "serviceaccounts/token"})
_EVERYONE: Final = (
    "system:anonymous",
    "system:authenticated",
    "system:unauthenticated",
    "system:serviceaccounts",
)
_MAX_LISTED: Final = 5
_MAX_NAMED: Final = 3

_BUILT_IN_RBAC_NOTICE: Final = Finding(
    RiskRule.MORE_RIGHTS,
    "NovaCron's built-in roles and bindings are created",
    "no action is needed if you meant to add this region or component",
    severity=Severity.NOTICE,
)

_Permission = tuple[str, str, str, str]
"""API group, resource or URL, verb, and object name."""


@on_apply
def role_gains_permissions(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(*ROLES) or _is_for_account(review):
        return
    old_permissions = _permissions(review.old)
    gained = sorted(
        each
        for each in _permissions(review.new) - old_permissions
        if not any(_covers(held, each) for held in old_permissions)
    )
    if gained:
        broad = [each for each in gained if _is_broad(each)]
        dangerous = [each for each in broad if not _is_for_named_secret(each)]
        by_action = group_by(dict.fromkeys((*dangerous, *broad, *gained)), lambda each: each[:3])
        listed = list(dict.fromkeys(map(_describe_permissions, by_action.values())))
        more = f" and {len(listed) - _MAX_LISTED} more" if len(listed) > _MAX_LISTED else ""
        risk = Finding(
            RiskRule.MORE_RIGHTS,
            f"the role gains these permissions: {', '.join(listed[:_MAX_LISTED])}{more}",
            "make sure that its subjects need them",
            severity=Severity.DANGER
            if dangerous and review.object.kind == "ClusterRole"
            else Severity.WARNING,
        )
        yield _unless_built_in(review, risk, is_routine=not broad)
    old, new = review.old_and_new("aggregationRule")
    if new and old != new:
        consequence = "the role gains the permissions of every ClusterRole that its aggregation rule selects"
        yield Finding(RiskRule.MORE_RIGHTS, consequence, "check those roles", severity=Severity.WARNING)


def _permissions(role: Manifest | None) -> set[_Permission]:
    return {
        (group, resource, verb, name)
        for rule in sequence(role, "rules")
        for group in string_set(rule, "apiGroups") or ("",)
        for resource in string_set(rule, "resources") | string_set(rule, "nonResourceURLs")
        for verb in string_set(rule, "verbs")
        for name in string_set(rule, "resourceNames") or ("*",)
    }


def _covers(granted: _Permission, requested: _Permission) -> bool:
    return all(pattern in ("*", value) for pattern, value in zip(granted, requested, strict=True))


def _describe_permissions(permissions: Sequence[_Permission]) -> str:
    """Describe one action on several objects, so that their names do not crowd out another action."""
    group, resource, verb, _ = permissions[0]
    objects = [name for *_, name in permissions]
    action = f"{verb} {resource}"
    if "*" not in objects:
        action += f" named {objects[0]}" if len(objects) == 1 else f" ({join_truncated(objects, _MAX_NAMED)})"
    if group == "*":
        return f"{action} in every API group"
    if resource == "*":
        return f"{action} in {group or 'the core API group'}"
    return action


def _is_for_named_secret(permission: _Permission) -> bool:
    """A name does not make other permissions harmless: `bind` for cluster-admin grants everything."""
    _, resource, _, name = permission
    return resource == "secrets" and name != "*"


def _is_broad(permission: _Permission) -> bool:
    group, resource, verb, _ = permission
    is_custom_group = group != "*" and not is_built_in(group)
    if is_custom_group and (verb in _READING or group not in _ESCALATING_GROUPS):
        return False  # An operator commonly has every permission for its own custom resources.
    return "*" in (group, resource, verb) or resource in _SENSITIVE or verb in _ESCALATING


@on_apply
def role_granted_to_more_subjects(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(*BINDINGS) or _is_for_account(review):
        return
    before, after = subjects(review.old), subjects(review.new)
    old, role = review.old_and_new("roleRef.name")
    gained = after - before if old == role else after
    if gained and role:
        is_broad = is_broad_grant(role, gained)
        risk = Finding(
            RiskRule.MORE_SUBJECTS,
            f"the role {role} is granted to {format_subjects(gained)}",
            "make sure that they need it",
            severity=Severity.DANGER if is_broad else Severity.WARNING,
        )
        is_routine = not is_broad and all(kind == "ServiceAccount" for kind, _ in gained)
        yield _unless_built_in(review, risk, is_routine=is_routine)


def subjects(binding: Manifest | None) -> set[tuple[str, str]]:
    """Return the kind and name of each subject of a binding."""
    return {_subject(subject) for subject in sequence(binding, "subjects")}


def format_subjects(grantees: set[tuple[str, str]]) -> str:
    return ", ".join(f"{kind} {name}" for kind, name in sorted(grantees))


def is_broad_grant(role: Any, grantees: set[tuple[str, str]]) -> bool:
    return role == "cluster-admin" or any(name in _EVERYONE for _, name in grantees)


def _subject(subject: Any) -> tuple[str, str]:
    namespace, name = value_at(subject, "namespace"), value_at(subject, "name")
    return str(value_at(subject, "kind")), f"{namespace}/{name}" if namespace else str(name)


def _is_for_account(review: ObjectReview) -> bool:
    """Return whether this is the RBAC object that `add_database` or `add_user` generates."""
    return review.new is not None and is_account_rbac(review.new)


def _unless_built_in(review: ObjectReview, risk: Finding, *, is_routine: bool) -> Finding:
    """Replace the risk with a single notice if it comes from new built-in RBAC.

    Broad permissions and access for users are still reported the first time that an environment gets them,
    because a patch or a fleet setting can be their source.
    """
    is_stock = review.old is None and review.built_in and (is_routine or review.exists_in_other_region())
    return _BUILT_IN_RBAC_NOTICE if is_stock else risk


@on_apply
def project_gains_wildcard(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a(PROJECT) or (review.built_in and not review.updated):
        return

    for field in ("sourceRepos", "destinations", "clusterResourceWhitelist"):
        before = _wildcard_entries(review.old, field)
        if review.built_in and before:
            continue
        for entry in _wildcard_entries(review.new, field):
            if not any(_entry_covers(old_entry, entry) for old_entry in before):
                consequence = f"its Applications gain a wildcard in {field}"
                yield Finding(
                    RiskRule.MORE_RIGHTS, consequence, "list what they need", severity=Severity.WARNING
                )


def _wildcard_entries(project: Manifest | None, field: str) -> list[Any]:
    return [
        entry for entry in sequence(project, "spec", field) if entry == "*" or "*" in mapping(entry).values()
    ]


def _entry_covers(old: Any, new: Any) -> bool:
    """Return whether an entry of an AppProject's list allows at least what another one does."""
    if value_at(old, "kind") and value_at(old, "name") and not value_at(new, "name"):
        return False  # A kind without a name allows every object of the kind.
    return all(value_at(old, key) in ("*", value) for key, value in mapping(new).items())


@on_apply
def secret_store_opened_to_all_namespaces(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a("ClusterSecretStore.external-secrets.io") and review.turns_off("spec.conditions"):
        consequence = "every namespace can read secrets through it"
        yield Finding(RiskRule.MORE_SUBJECTS, consequence, "keep its conditions")


@on_apply
def admission_weakened(review: ObjectReview) -> Iterator[Finding]:
    if review.object.group != "admissionregistration.k8s.io" or not review.updated:
        return
    fix = "keep the old setting unless another policy replaces it"
    before, after = review.configurations
    for path, fields in before.items():
        if fields.get("failurePolicy") != "Ignore" == after.get(path, {}).get("failurePolicy"):
            yield Finding(
                RiskRule.ADMISSION_WEAKENED, "requests are accepted when the check fails to run", fix
            )
    old, new = review.old_and_new("spec.validationActions")
    if "Deny" in string_set(old) - string_set(new):
        yield Finding(
            RiskRule.ADMISSION_WEAKENED, "requests that violate the policy are no longer denied", fix
        )
    for path in ("spec.validations", "webhooks"):
        old, new = review.old_and_new(path)
        if len(sequence(new)) < len(sequence(old)):
            yield Finding(
                RiskRule.ADMISSION_WEAKENED,
                f"{path} has fewer entries",
                fix,
                severity=Severity.WARNING,
            )


@on_apply
def database_authentication_weakened(review: ObjectReview) -> Iterator[Finding]:
    if review.is_a(POSTGRESQL, "Pooler.postgresql.cnpg.io"):
        path = "spec.postgresql.pg_hba" if review.is_a(POSTGRESQL) else "spec.pgbouncer.pg_hba"
        old, new = review.old_and_new(path)
        if any("trust" in rule.split() for rule in string_set(new) - string_set(old)):
            consequence = "a pg_hba rule lets clients connect without a password"
            yield Finding(
                RiskRule.AUTHENTICATION_WEAKENED,
                consequence,
                "give each client a password or certificate, and then use scram-sha-256 or cert",
            )
        old, new = review.old_and_new("spec.enableSuperuserAccess")
        if new and not old:
            consequence = "the postgres superuser can log in over the network"
            fix = "use a role with fewer privileges"
            yield Finding(RiskRule.AUTHENTICATION_WEAKENED, consequence, fix, severity=Severity.WARNING)
    if review.is_a(REDIS) and review.turns_off("spec.kubernetesConfig.redisSecret"):
        yield Finding(
            RiskRule.AUTHENTICATION_WEAKENED, "Redis accepts clients without a password", "keep redisSecret"
        )


@on_apply
def redis_user_commands_changed(review: ObjectReview) -> Iterator[Finding]:
    if not (review.built_in and review.is_a(REDIS)):
        return
    old, new = map(str, review.old_and_new("spec.sidecars"))
    if "+@all" in new and "-client|tracking" in old:
        yield Finding(
            RiskRule.ACCESS_CONTROL_WEAKENED,
            "each team's Redis user can list the other teams' keys and channels, as in NovaCron 3.7",
            "make sure that those names contain no secrets, such as session IDs",
        )
    if "+@all" in old and "-client|tracking" in new:
        yield Finding(
            RiskRule.ACCESS_REVOKED,
            "the teams' Redis users can no longer run SCAN, RANDOMKEY, PUBSUB, CLIENT TRACKING or any other "
            "command that docs/guides/redis.md does not allow",
            "make sure that no team's application needs them",
        )


@on_apply
def api_tokens_follow_an_empty_entry(review: ObjectReview) -> Iterator[Finding]:
    is_token_list = review.is_a(EXTERNAL_SECRET) and review.object.name == names.API_TOKENS
    if not (is_token_list and review.updated):
        return
    old, new = review.old_and_new("spec.target.deletionPolicy")
    if new == "Merge" != old:
        yield Finding(
            RiskRule.ACCESS_REVOKED,
            "if the entry in the secret store is empty or deleted, all API tokens stop working",
            "make sure that the entry has every token that you need",
        )
    elif old == "Merge" and new in (None, "Retain"):
        yield Finding(
            RiskRule.ACCESS_CONTROL_WEAKENED,
            "the last API token stays valid if you remove it from the secret store, or delete its entry",
            "to revoke the last token, replace it with a new one",
            severity=Severity.WARNING,
        )


@on_apply
def secret_store_limited(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    """Synth rejects the fleet's own violations, but cannot see the objects that teams create elsewhere."""
    if review.adds(POLICY_BINDING, names.SECRET_STORE_POLICY) and any(cluster.previous(EXTERNAL_SECRET)):
        yield Finding(
            RiskRule.ACCESS_REVOKED,
            "teams can no longer create or change objects of External Secrets that reach other entries than "
            "their own in the secret store, or that use the operator's identity",
            "check their objects outside this fleet; see docs/guides/secrets.md#how-teams-are-separated",
        )


def _plain_values(secret: Manifest | None) -> set[tuple[str, str]]:
    values = set()
    for field in ("data", "stringData"):
        # Without its type, the token in a ServiceAccount's Secret counts too.
        for key, value in plain_values({**(secret or {}), "type": ""}, field).items():
            written = value_at(secret, field, key)
            if not is_encrypted(written) and written != RANDOM:
                values.add((key, value.replace(PREVIOUS, RANDOM)))
    return values


@on_apply
def plaintext_secret_committed(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a("Secret"):
        return
    old_values = {value for _, value in _plain_values(review.old)}
    level = level_of_values(entry for entry in _plain_values(review.new) if entry[1] not in old_values)
    if level is not Severity.IGNORE:
        yield Finding(
            RiskRule.SECRET_IN_GIT,
            "everyone who can read the repository or its history can read its values",
            "provide the values with External Secrets or Sealed Secrets, and then rotate them",
            severity=min(level, Severity.DANGER),
        )
