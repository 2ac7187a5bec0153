"""Apply the fleet file's labels, annotations, pod settings and patches to the manifests of a region."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import reduce
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.accessors import mapping, value_at
from charts_py.contract.deletion_protection import with_confirmed_deletion, with_ignored_removal
from charts_py.contract.kinds import is_sops_encrypted
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.region import Region
from charts_py.contract.repository import USER_COMPONENT
from charts_py.contract.settings.additions import Additions, PodAdditions, patch_keys
from charts_py.resources.nodes import lost_node
from charts_py.resources.nodes.affinity import combined
from charts_py.resources.patch import DIRECTIVE, patched
from charts_py.resources.pods import variables as env_variables
from charts_py.resources.precedence import Neighbors, gaps, neighbors_by_namespace
from charts_py.resources.team_images import with_team_images

_PODS_KEYS: Final = {
    names.API: "api",
    names.CONSENSUS: "consensus",
    names.CONSENSUS_BACKUP: "consensus",
    names.DWCP: "agent",
    names.DWCP_STORE: "store",
    names.OPERATOR: "operator",
    names.DRILL: "operator",
}
"""The key under `pods` in the fleet file that applies to each workload."""

_COPIED_POD_FIELDS: Final = {
    "affinity": "affinity",
    "imagePullSecrets": "image_pull_secrets",
    "nodeSelector": "node_selector",
    "tolerations": "tolerations",
}
"""The attribute of `PodAdditions` for each key that has the same name under `pods` and in a pod spec."""

_POD_TEMPLATE_PATHS: Final = (
    ("template",),
    ("spec", "template"),
    ("spec", "jobTemplate", "spec", "template"),
)

_REDIS_ROLES: Final = ("redisLeader", "redisFollower")
_CLOUDNATIVEPG_AFFINITY_KEYS: Final = {
    "podAffinity": "additionalPodAffinity",
    "podAntiAffinity": "additionalPodAntiAffinity",
}
"""CloudNativePG's names for the Kubernetes affinity fields."""
_RESERVED_BY_CLOUDNATIVEPG: Final = re.compile(r"(PG|CNPG_).*|POD_NAME|NAMESPACE|CLUSTER_NAME", re.IGNORECASE)
"""Environment variables that CloudNativePG reserves. It rejects a Cluster that sets one of them."""
_PROXY_VARIABLES: Final = frozenset(["HTTPS_PROXY", "https_proxy"])

_NO_ADDITIONS: Final = Additions()


def with_additions(region: Region, manifests: list[Manifest], *, user: bool = False) -> list[Manifest]:
    """Return the manifests with the region's team images, labels, pod settings and patches applied.

    In a user's object, a value that the manifest sets overrides everything except a patch. An object belongs
    to the user if `user` is true or if it is in `region.manifests`. If Argo CD syncs the region, objects
    that hold data get the sync options that make it ask before it deletes them.
    """
    if region.team_images:
        user_ids = user_objects(region)
        manifests = [
            with_team_images(region, manifest) if user or ObjectId.of(manifest) in user_ids else manifest
            for manifest in manifests
        ]
    result = _with_settings(region, manifests, user=user)
    return _with_argocd_options(region, result, user=user) if region.synced_by_argocd else result


def _with_argocd_options(region: Region, manifests: list[Manifest], *, user: bool) -> list[Manifest]:
    result = []
    for manifest in map(with_confirmed_deletion, map(_without_aggregated_rules, manifests)):
        ignored = with_ignored_removal(manifest)
        is_needed = ignored is not manifest and (user or ObjectId.of(manifest) in user_objects(region))
        result.append(ignored if is_needed else manifest)
    return result


def _without_aggregated_rules(manifest: Manifest) -> Manifest:
    """Drop the rules of an aggregated ClusterRole. Kubernetes overwrites them, so it would stay OutOfSync."""
    is_aggregated = manifest.get("kind") == "ClusterRole" and manifest.get("aggregationRule")
    if not is_aggregated or "rules" not in manifest or is_sops_encrypted(manifest):
        return manifest
    return {key: value for key, value in manifest.items() if key != "rules"}


def _with_settings(region: Region, manifests: list[Manifest], *, user: bool) -> list[Manifest]:
    if all(getattr(region, name) == default for name, default in vars(_NO_ADDITIONS).items()):
        return manifests
    user_ids = user_objects(region)
    neighbors = neighbors_by_namespace((*region.manifests, *manifests) if user else region.manifests)
    result = []
    for manifest in manifests:
        identity = ObjectId.of(manifest)
        if user or identity in user_ids:
            namespace = manifest["metadata"].get("namespace")
            with_defaults = _with_gaps_filled(region, manifest, neighbors.get(namespace, {}))
        else:
            with_defaults = reduce(patched, _defaults(region, manifest, user=False), manifest)
        patches = _patches(region, identity)
        result.append(with_defaults if _deletes(patches) else reduce(patched, patches, with_defaults))
    return result


def user_objects(region: Region) -> frozenset[ObjectId]:
    """Return the IDs of the objects that the user wrote, as opposed to those that NovaCron generates."""
    return frozenset(map(ObjectId.of, region.manifests))


def environment(region: Region, app: str) -> dict[str, str]:
    """Return the environment variables that the fleet file sets for the containers of `app`."""
    key = _PODS_KEYS.get(app)
    return {**region.pods.env, **(getattr(region.pods, key).env if key else {})}


def variable_setting(region: Region, app: str, name: str) -> tuple[str, ...]:
    """Return the path of the setting that defines a variable of `environment`."""
    key = _PODS_KEYS.get(app)
    if key and name in getattr(region.pods, key).env:
        return ("pods", key, "env", name)
    return ("pods", "env", name)


def pod_setting(region: Region, app: str, field: str) -> tuple[str, ...]:
    """Return the path of the setting under `pods` that adds to a field of a workload, or () if none does.

    The path is that of `pods` itself if both the common setting and the workload's own one add to the field.
    """
    name = next((step for step in re.split(r"[.\[]", field) if step in _COPIED_POD_FIELDS), None)
    if name is None:
        return ()
    layers: dict[tuple[str, ...], PodAdditions] = {("pods", name): region.pods}
    if key := _PODS_KEYS.get(app):
        layers["pods", key, name] = getattr(region.pods, key)
    paths = [path for path, layer in layers.items() if getattr(layer, _COPIED_POD_FIELDS[name])]
    return ("pods",) if len(paths) > 1 else next(iter(paths), ())


def user_manifests(region: Region) -> list[Manifest]:
    return [dict(each) for each in region.manifests]


def is_omitted(region: Region, component: str, manifest: Manifest) -> bool:
    """Return whether the region omits an object, because a patch deletes it or `existing` lists it.

    `component` is the component that contains the object. `existing` does not apply to the user's own
    objects.
    """
    identity = ObjectId.of(manifest)
    return is_deleted_by_patch(region, identity) or (
        component != USER_COMPONENT and str(identity) in region.existing
    )


def is_deleted_by_patch(region: Region, target: ObjectId) -> bool:
    return _deletes(_patches(region, target))


def _patches(region: Region, target: ObjectId) -> list[Mapping[str, Any]]:
    return [region.patches[key] for key in patch_keys(region.patches, target)]


def _deletes(patches: Sequence[Mapping[str, Any]]) -> bool:
    return any(patch.get(DIRECTIVE) == "delete" for patch in patches)


def _with_gaps_filled(region: Region, manifest: Manifest, neighbors: Neighbors) -> Manifest:
    if is_sops_encrypted(manifest):
        return manifest  # any added value would invalidate the MAC
    for default in _defaults(region, manifest, user=True):
        manifest = patched(manifest, gaps(default, manifest, neighbors))
    return manifest


def _defaults(region: Region, manifest: Manifest, *, user: bool) -> Iterator[dict[str, Any]]:
    """Yield the region's labels and pod settings as patches for `manifest`."""
    metadata = {"labels": region.labels, "annotations": region.annotations}
    if any(metadata.values()):
        yield {"metadata": {field: dict(values) for field, values in metadata.items() if values}}
    pods = region.pods
    identity = ObjectId.of(manifest)
    if identity.group == "postgresql.cnpg.io":
        pods = replace(pods, env=_cloudnativepg_env(pods.env))
    key = None if user else _PODS_KEYS.get(identity.name)
    layers = [pods, *([getattr(pods, key)] if key else [])]
    for path in _POD_TEMPLATE_PATHS:
        spec = value_at(manifest, *path, "spec")
        if isinstance(spec, Mapping) and "containers" in spec:
            change = patched(
                {"metadata": {"labels": dict(region.labels)}}, _pod_template_patch(spec, *layers)
            )
            # Tolerations accumulate instead of overriding each other, because the pod may need all of them.
            if tolerations := [dict(each) for layer in layers for each in layer.tolerations]:
                present = () if user else spec.get("tolerations", ())
                change["spec"]["tolerations"] = lost_node.merge_tolerations(present, tolerations)
            if not user:
                _keep_own_affinity(spec, change["spec"])
            yield _without_empty(_nest_under(path, change))
    if spec_patch := _custom_resource_patch(identity, pods):
        for role in () if user else spec_patch.keys() & _REDIS_ROLES:
            _keep_own_affinity(mapping(manifest, "spec", role), spec_patch[role])
        yield _without_empty({"spec": spec_patch})


def _keep_own_affinity(spec: Mapping[str, Any], change: dict[str, Any]) -> None:
    if added := mapping(change, "affinity"):
        change["affinity"] = combined(mapping(spec, "affinity"), added)


def _custom_resource_patch(identity: ObjectId, pods: PodAdditions) -> dict[str, Any]:
    """Return the spec patch for a custom resource whose operator creates pods, or {} for other kinds."""
    secrets, variables = _pull_secrets(pods), env_variables(pods.env)
    placement = {
        "nodeSelector": dict(pods.node_selector),
        "tolerations": [dict(each) for each in pods.tolerations],
    }
    if qualified_kind(identity) == "Cluster.postgresql.cnpg.io":
        affinity = {_CLOUDNATIVEPG_AFFINITY_KEYS.get(key, key): value for key, value in pods.affinity.items()}
        return {"imagePullSecrets": secrets, "env": variables, "affinity": {**placement, **affinity}}
    if qualified_kind(identity) == "RedisCluster.redis.redis.opstreelabs.in":
        role = {**placement, "affinity": dict(pods.affinity)}
        return {
            "kubernetesConfig": {"imagePullSecrets": secrets},
            "env": variables,
            **{name: dict(role) for name in _REDIS_ROLES},
        }
    if qualified_kind(identity) == "OpenTelemetryCollector.opentelemetry.io":
        annotations = dict(pods.annotations)
        return {**placement, "affinity": dict(pods.affinity), "env": variables, "podAnnotations": annotations}
    return {}


def _cloudnativepg_env(env: Mapping[str, str]) -> dict[str, str]:
    """Return `env` without the variables that CloudNativePG reserves, and with the API server in `NO_PROXY`.

    CloudNativePG's process in each pod calls the API server, and would otherwise do so through the proxy.
    """
    allowed = {name: value for name, value in env.items() if not _RESERVED_BY_CLOUDNATIVEPG.fullmatch(name)}
    if allowed.keys() & _PROXY_VARIABLES:
        no_proxy = allowed.get("NO_PROXY") or allowed.get("no_proxy")
        allowed["NO_PROXY"] = ",".join(filter(None, (no_proxy, "$(KUBERNETES_SERVICE_HOST)")))
    return allowed


def _pod_template_patch(spec: Mapping[str, Any], *layers: PodAdditions) -> dict[str, Any]:
    """Return the patch for a pod template whose pod spec is `spec`. Later layers override earlier ones."""
    change: dict[str, Any] = {}
    for pods in layers:
        variables = env_variables(pods.env)
        containers = {
            kind: [{"name": value_at(container, "name"), "env": variables} for container in spec[kind]]
            for kind in ("initContainers", "containers")
            if variables and isinstance(spec.get(kind), list)
        }
        layer = {
            "metadata": {"labels": dict(pods.labels), "annotations": dict(pods.annotations)},
            "spec": {
                **containers,
                "nodeSelector": dict(pods.node_selector),
                "affinity": dict(pods.affinity),
                "imagePullSecrets": _pull_secrets(pods),
            },
        }
        change = patched(change, layer)
    return change


def _pull_secrets(pods: PodAdditions) -> list[dict[str, str]]:
    return [{"name": name} for name in pods.image_pull_secrets]


def _nest_under(path: Sequence[str], change: dict[str, Any]) -> dict[str, Any]:
    """Convert a patch for the value at `path` into a patch for the whole object."""
    for step in reversed(path):
        change = {step: change}
    return change


def _without_empty(value: Any) -> Any:
    if not isinstance(value, Mapping):
        return value
    pruned = {key: _without_empty(entry) for key, entry in value.items()}
    return {key: entry for key, entry in pruned.items() if entry not in ({}, [])}
