"""Compute the changes that give a workload's containers a Secret, as variables or as files."""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Final, Literal, NamedTuple

from charts_py.contract.accessors import mapping, mappings, text, walk
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.resources.network.clients import template_path

_VARIABLE_NAME: Final = re.compile(r"[-._a-zA-Z][-._a-zA-Z0-9]*")
_SECRET_KEY: Final = re.compile(r"[-._a-zA-Z0-9]+")
_MAX_NAME_LENGTH: Final = 63
_WORKLOAD_LABEL: Final = "novacron.io/workload"
_READ_ONLY_VOLUMES: Final = frozenset(["configMap", "secret", "projected", "downwardAPI", "image"])
_SCRATCH_VOLUMES: Final = frozenset(["emptyDir", "ephemeral"])


class InjectionError(ValueError):
    """A workload cannot receive a Secret in the requested way."""


@dataclass(frozen=True, kw_only=True)
class Injection:
    """How containers receive one Secret. Raises InjectionError for an invalid value."""

    secret: str
    env: Mapping[str, str] = field(default_factory=dict)
    """The key of the Secret for each variable."""
    all_keys: bool = False
    """Whether each key becomes a variable of the same name."""
    mount: str | None = None
    defaults: Mapping[str, str] = field(default_factory=dict)
    """The values of further variables, for the containers that do not set them."""
    containers: Sequence[str] | None = None
    """None means all containers, including init containers."""
    is_read_only: bool = False
    """Whether the Secret belongs to a database in which a migration or a scheduled write would fail."""
    migrations: Sequence[str] = ()
    """The init containers that the user declares to be migrations, whatever else they can do."""

    def __post_init__(self) -> None:
        for variable, key in self.env.items():
            if not _VARIABLE_NAME.fullmatch(variable):
                raise InjectionError(f"invalid variable name {variable!r} in env: use a name such as API_KEY")
            if not _SECRET_KEY.fullmatch(key):
                # The message omits the value, which may be a password.
                raise InjectionError(f"env[{variable!r}] must be the name of a key, not a value")
        if self.mount is not None and not self.mount.startswith("/"):
            raise InjectionError(f"mount must be an absolute path, such as /etc/{self.secret}")
        if isinstance(self.containers, str) or (self.containers is not None and not self.containers):
            raise InjectionError('containers must be a list of one or more names, such as ["web"]')
        if isinstance(self.migrations, str):
            raise InjectionError('migrations must be a list of init containers, such as ["migrate"]')

    @property
    def volume(self) -> str:
        if len(self.secret) <= _MAX_NAME_LENGTH:
            return self.secret
        return f"secret-{hashlib.sha256(self.secret.encode()).hexdigest()[:16]}"

    def applies_to(self, container: Mapping[str, Any]) -> bool:
        return self.containers is None or container.get("name") in self.containers


class Patch(NamedTuple):
    """One operation of a JSON patch."""

    operation: Literal["add", "replace", "remove"]
    path: str
    value: object


def patches(workload: Manifest, injections: Sequence[Injection]) -> list[Patch]:
    """Return the patches that apply all `injections` to a workload. Raises InjectionError."""
    identity = ObjectId.of(workload)
    steps = (*template_path(identity), "spec")
    pod, pod_path = mapping(workload, *steps), "/" + "/".join(steps)
    containers = {
        f"{pod_path}/{group}/{index}": container
        for group in ("initContainers", "containers")
        for index, container in enumerate(mappings(pod, group))
    }

    available = [text(container, "name") for container in containers.values()]
    for injection in injections:
        for name in injection.containers or ():
            if name not in available:
                raise InjectionError(f"{identity} has no container {name}; it has {', '.join(available)}")
        inits = [text(each, "name") for each in mappings(pod, "initContainers")]
        for name in injection.migrations:
            if name not in inits:
                listed = ", ".join(inits) or "none"
                raise InjectionError(f"{identity} has no init container {name}; it has {listed}")

    result = list(_volume_patches(identity, pod, pod_path, injections))
    for path, container in containers.items():
        own = [each for each in injections if each.applies_to(container)]
        owner = f"the container {container.get('name')} of {identity}"
        result += _variable_patches(owner, container, path, own)
        result += _mount_patches(owner, container, path, own)
        sources = [{"secretRef": {"name": each.secret}} for each in own if each.all_keys]
        result += _appended(container, path, "envFrom", sources)

    # After a failed run, Argo CD reports a CronJob as Degraded, which holds the rollout.
    if qualified_kind(identity) == "CronJob.batch" and any(each.is_read_only for each in injections):
        result.append(Patch("add", "/spec/suspend", True))

    # Last, because a removal changes the paths of the following containers.
    return [*result, *_migration_removals(pod, pod_path, injections)]


def _migration_removals(pod: Mapping[str, Any], path: str, injections: Sequence[Injection]) -> list[Patch]:
    inits = mappings(pod, "initContainers")
    migrations = [
        index
        for index, init in enumerate(inits)
        if any(_is_migration(init, pod, each) for each in injections if each.is_read_only)
    ]
    if migrations and len(migrations) == len(inits):
        return [Patch("remove", f"{path}/initContainers", None)]
    return [Patch("remove", f"{path}/initContainers/{index}", None) for index in reversed(migrations)]


def _is_migration(init: Mapping[str, Any], pod: Mapping[str, Any], injection: Injection) -> bool:
    """Return whether an init container is a declared migration, or uses the database and has no other effect.

    A standby keeps an init container that is a sidecar, has extra privileges, or can write to a shared or
    persistent volume. A manifest does not show whether the pod needs its result, such as a settings file.
    """
    if text(init, "name") in injection.migrations:
        return True

    gets_secret = bool(injection.env or injection.mount)
    sources = ("env[].valueFrom.secretKeyRef.name", "envFrom[].secretRef.name")
    names_secret = any(name == injection.secret for source in sources for _, name in walk(init, source))
    if not injection.applies_to(init) or not (gets_secret or names_secret):
        return False

    context = mapping(init, "securityContext")
    if init.get("restartPolicy") or context.get("privileged") or mapping(context, "capabilities").get("add"):
        return False  # It is a sidecar, or it can configure the pod's network.

    others = [
        each for each in (*mappings(pod, "initContainers"), *mappings(pod, "containers")) if each != init
    ]
    shared = {text(mount, "name") for each in others for mount in mappings(each, "volumeMounts")}
    # This omits a StatefulSet's claim templates, which are not among the pod's volumes.
    without_effect = {
        text(each, "name")
        for each in mappings(pod, "volumes")
        if not _READ_ONLY_VOLUMES.isdisjoint(each)
        or (not _SCRATCH_VOLUMES.isdisjoint(each) and text(each, "name") not in shared)
    }
    written = {text(each, "name") for each in mappings(init, "volumeMounts") if not each.get("readOnly")}
    return written <= without_effect


def label_patches(workload: Manifest) -> list[Patch]:
    """Return the patches that label pods without labels, as in many Jobs, so that a policy selects them."""
    identity = ObjectId.of(workload)
    steps = template_path(identity)
    template = mapping(workload, *steps)
    if not template.get("spec") or mapping(template, "metadata", "labels"):
        return []
    labels = {_WORKLOAD_LABEL: f"{identity.kind.lower()}.{identity.name}"[:_MAX_NAME_LENGTH].rstrip("-.")}
    path = "/" + "/".join((*steps, "metadata"))
    if template.get("metadata"):
        return [Patch("add", f"{path}/labels", labels)]
    return [Patch("add", path, {"labels": labels})]


def _variable_patches(
    owner: str, container: Mapping[str, Any], path: str, injections: Sequence[Injection]
) -> Iterator[Patch]:
    existing = [text(each, "name") for each in mappings(container, "env")]
    variables: dict[str, dict[str, Any]] = {}
    for injection in injections:
        for name, key in injection.env.items():
            variable = {"name": name, "valueFrom": {"secretKeyRef": {"name": injection.secret, "key": key}}}
            if variables.setdefault(name, variable) != variable:
                raise InjectionError(f"two calls set {name} in {owner}; choose another name in one of them")
    for injection in injections:
        for name, value in injection.defaults.items():
            if name not in existing:
                variables.setdefault(name, {"name": name, "value": value})

    for index, name in enumerate(existing):
        if name in variables:
            yield Patch("replace", f"{path}/env/{index}", variables[name])

    new = [variables[name] for name in sorted(variables) if name not in existing]
    if new and not existing:
        yield Patch("add", f"{path}/env", new)
    else:
        # Kubernetes expands `$(NAME)` only if NAME comes earlier in the list.
        yield from (Patch("add", f"{path}/env/{index}", each) for index, each in enumerate(new))


def _mount_patches(
    owner: str, container: Mapping[str, Any], path: str, injections: Sequence[Injection]
) -> Iterator[Patch]:
    volume_at = {
        text(each, "mountPath").rstrip("/"): text(each, "name")
        for each in mappings(container, "volumeMounts")
    }
    mounts = []
    for injection in injections:
        if injection.mount is None:
            continue
        directory = injection.mount.rstrip("/")
        if directory not in volume_at:
            volume_at[directory] = injection.volume
            mounts.append({"name": injection.volume, "mountPath": injection.mount, "readOnly": True})
        elif volume_at[directory] != injection.volume:
            raise InjectionError(f"{owner} already has a volume at {injection.mount}; choose another mount")
    yield from _appended(container, path, "volumeMounts", mounts)


def _volume_patches(
    identity: ObjectId, pod: Mapping[str, Any], path: str, injections: Sequence[Injection]
) -> Iterator[Patch]:
    secret_in = {text(each, "name"): text(each, "secret", "secretName") for each in mappings(pod, "volumes")}
    volumes = []
    for injection in injections:
        if injection.mount is None:
            continue
        if injection.volume not in secret_in:
            secret_in[injection.volume] = injection.secret
            volumes.append({"name": injection.volume, "secret": {"secretName": injection.secret}})
        elif secret_in[injection.volume] != injection.secret:
            raise InjectionError(f"{identity} already has a volume named {injection.volume}; rename it")
    yield from _appended(pod, path, "volumes", volumes)


def _appended(
    parent: Mapping[str, Any], path: str, key: str, items: Sequence[Mapping[str, Any]]
) -> Iterator[Patch]:
    existing = list(mappings(parent, key))
    new: list[Mapping[str, Any]] = []
    for item in items:
        if item not in existing and item not in new:
            new.append(item)
    if new and not existing:
        yield Patch("add", f"{path}/{key}", new)
    else:
        yield from (Patch("add", f"{path}/{key}/-", item) for item in new)
