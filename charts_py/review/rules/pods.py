"""Risks of giving pods more privileges, whether in workloads, custom resources or Helm values."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from pathlib import PurePosixPath
from typing import Any, Final

from charts_py.contract.accessors import (
    mapping,
    mappings,
    named_entries,
    sequence,
    string_set,
    text,
    value_at,
)
from charts_py.contract.finding import Finding, Severity
from charts_py.contract.risks import RiskRule
from charts_py.review.model import ObjectReview
from charts_py.review.rule_registry import on_apply
from charts_py.validation.checks.pod_security_standards import BASELINE_CAPABILITIES

_PRIVILEGE_FLAGS: Final = (
    "privileged",
    "allowPrivilegeEscalation",
    "hostNetwork",
    "hostPID",
    "hostIPC",
    "hostProcess",
)
_PRIVILEGE_KEYS: Final = frozenset(
    {
        *_PRIVILEGE_FLAGS,
        "hostPath",
        "hostPort",
        "procMount",
        "seccompProfile",
        "appArmorProfile",
        "capabilities",
    }
)
_USER_KEYS: Final = frozenset({"podSecurityContext", "securityContext", "initContainers", "containers"})
_ENFORCE_LABEL: Final = ("metadata", "labels", "pod-security.kubernetes.io/enforce")
_LEVELS: Final = ("restricted", "baseline", "privileged")


@on_apply
def pods_gain_node_access(review: ObjectReview) -> Iterator[Finding]:
    old, new = review.changed_configurations
    before = set(_privileges(old))
    after = set(_privileges({path: new[path] for path in new if not _was_accessible(path, old, new)}))
    gained = sorted({privilege for _, privilege in after - before})
    if any(privilege == "hostNetwork=true" for _, privilege in before & after):
        # A pod in the node's network can already listen on every port of the node.
        gained = [privilege for privilege in gained if not privilege.startswith("hostPort ")]
    if gained:
        consequence = f"its pods gain access to their node through {', '.join(gained)}"
        yield Finding(
            RiskRule.POD_NEARER_TO_NODE,
            consequence,
            "allow this only for pods that must manage the node",
        )


def _was_accessible(
    path: str, old: Mapping[str, Mapping[str, Any]], new: Mapping[str, Mapping[str, Any]]
) -> bool:
    """Return whether a path is that of a hostPath volume to which its pod already had as much access."""
    if "hostPath" not in new[path]:
        return False
    pod_path = path.rpartition(".volumes[")[0]
    old_pod, new_pod = old.get(pod_path, {}), new.get(pod_path, {})
    old_containers = mappings(old_pod, "containers")
    if any(value_at(each, "securityContext", "privileged") is True for each in old_containers):
        return True  # Such a container can mount the node's disks.

    directory = PurePosixPath(text(new[path], "hostPath", "path"))
    if ".." in directory.parts:
        return False
    new_containers = [*mappings(new_pod, "initContainers"), *mappings(new_pod, "containers")]
    is_read_only = all(mount.get("readOnly") is True for mount in _mounts(new[path], new_containers))
    for volume in mappings(old_pod, "volumes"):
        if (parent := text(volume, "hostPath", "path")) and directory.is_relative_to(parent):
            for mount in _mounts(volume, old_containers):
                is_whole = not mount.get("subPath") and not mount.get("subPathExpr")
                if is_whole and (is_read_only or not mount.get("readOnly")):
                    return True
    return False


def _mounts(volume: Mapping[str, Any], containers: Iterable[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    mounts = [mount for container in containers for mount in mappings(container, "volumeMounts")]
    return [mount for mount in mounts if mount.get("name") == volume.get("name")]


def _privileges(configuration: Mapping[str, Mapping[str, Any]]) -> Iterator[tuple[str, str]]:
    for path, fields in configuration.items():
        if _PRIVILEGE_KEYS.isdisjoint(fields):
            continue
        yield from ((path, f"{key}=true") for key in _PRIVILEGE_FLAGS if fields.get(key) is True)
        if (directory := value_at(fields, "hostPath", "path")) is not None:
            yield "", f"hostPath {directory}"
        if fields.get("hostPort"):
            yield "", f"hostPort {fields['hostPort']}"
        if fields.get("procMount") == "Unmasked":
            yield path, "procMount Unmasked"
        for key in ("seccompProfile", "appArmorProfile"):
            if value_at(fields, key, "type") == "Unconfined":
                yield path, f"{key} Unconfined"
        for capability in string_set(fields, "capabilities", "add").difference(BASELINE_CAPABILITIES):
            yield path, f"capability {capability}"


@on_apply
def containers_can_run_as_root(review: ObjectReview) -> Iterator[Finding]:
    before, after = map(_users, review.changed_configurations)
    for path, user in after.items():
        if (user == "root" != before.get(path)) or (user == "any" and before.get(path) == "non-root"):
            yield Finding(
                RiskRule.POD_AS_ROOT,
                "its containers can run as root",
                "if the image and its volumes work without root, set runAsNonRoot and a nonzero runAsUser",
            )


def _users(configuration: Mapping[str, Mapping[str, Any]]) -> dict[str, str]:
    """Classify each container's user as "root", "non-root" or "any", considering its pod's settings."""
    users = {}
    for path, fields in configuration.items():
        if _USER_KEYS.isdisjoint(fields):
            if "ontainers[" not in path:
                users[path] = "any"
            continue
        pod = mapping(fields, "podSecurityContext") or mapping(fields, "securityContext")
        containers = [
            pair for key in ("initContainers", "containers") for pair in named_entries(sequence(fields, key))
        ]
        for name, container in containers:
            users[f"{path}/{name}"] = _user({**pod, **mapping(container, "securityContext")})
        if not containers and "ontainers[" not in path:
            users[path] = _user(pod)
    return users


def _user(context: Mapping[str, Any]) -> str:
    if context.get("runAsUser") == 0:
        return "root"
    return "non-root" if context.get("runAsNonRoot") or context.get("runAsUser") else "any"


@on_apply
def pod_security_level_lowered(review: ObjectReview) -> Iterator[Finding]:
    if not review.is_a("Namespace"):
        return
    old, new = review.old_and_new(_ENFORCE_LABEL)
    fix = "keep the stricter level, and move workloads that need more privileges to a separate namespace"
    if review.updated and _permissiveness(new) > _permissiveness(old):
        consequence = f"the enforced Pod Security level drops from {old} to {new or 'none'}"
        yield Finding(RiskRule.WEAKER_POD_SECURITY, consequence, fix)
    if review.old is None and new == "privileged" and not review.built_in:
        consequence = "the new namespace admits privileged pods"
        fix = "use baseline or restricted unless its pods must manage the node"
        yield Finding(RiskRule.WEAKER_POD_SECURITY, consequence, fix, severity=Severity.WARNING)


@on_apply
def managed_pod_security_level_lowered(review: ObjectReview) -> Iterator[Finding]:
    old, new = review.old_and_new(("spec", "syncPolicy", "managedNamespaceMetadata", *_ENFORCE_LABEL[1:]))
    if not review.updated or not review.is_a("Application.argoproj.io") or new is None:
        return
    namespace = value_at(review.new, "spec", "destination", "namespace")
    fix = "make sure that only administrators can create pods there, or add your own Namespace manifest"
    if old is None and new == "privileged":
        consequence = f"Argo CD labels the namespace {namespace} to admit privileged pods"
        yield Finding(RiskRule.WEAKER_POD_SECURITY, consequence, fix)
    elif _permissiveness(new) > _permissiveness(old):
        consequence = (
            f"the enforced Pod Security level of the namespace {namespace} drops from {old} to {new}"
        )
        yield Finding(RiskRule.WEAKER_POD_SECURITY, consequence, fix)


def _permissiveness(level: Any) -> int:
    return _LEVELS.index(level if level in _LEVELS else "privileged")
