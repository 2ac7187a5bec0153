"""Generate the CRDs of `novacron.io`. Their spec schemas are derived from the settings classes.

A NovaCronRegion's `status.consensus.updating` records an unfinished update of the etcd members. Without it,
the restart of the last member reports `MembersAway`.
"""

from __future__ import annotations

from collections.abc import Sequence
from copy import deepcopy
from dataclasses import dataclass
from functools import cache
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.manifest import Manifest
from charts_py.contract.schema.json_schema import json_schema
from charts_py.contract.settings.crds import DWCPFederationSpec, NovaCronClusterSpec, NovaCronRegionSpec
from charts_py.resources.objects import manifest


@dataclass(frozen=True, kw_only=True)
class Crd:
    kind: str
    plural: str
    short_name: str
    spec: type[Any]
    status: dict[str, Any]
    columns: tuple[tuple[str, str, str], ...]
    """The name, type and JSON path of each column that `kubectl get` shows."""
    scale: bool = False
    """Whether the kind has a scale subresource, for `kubectl scale`."""


Schema = dict[str, Any]


def _integer(description: str) -> Schema:
    return {"type": "integer", "description": description}


def string(description: str) -> Schema:
    return {"type": "string", "description": description}


def _boolean(description: str) -> Schema:
    return {"type": "boolean", "description": description}


def time(description: str) -> Schema:
    return {"type": "string", "format": "date-time", "description": description}


def _object(description: str, properties: Schema, *, required: Sequence[str] = ()) -> Schema:
    required_field = {"required": list(required)} if required else {}
    return {"type": "object", "description": description, **required_field, "properties": properties}


def _list(description: str, properties: Schema, *, keys: Sequence[str] = ("name",)) -> Schema:
    """Return the schema of a list of objects that are uniquely identified by `keys`."""
    return {
        "type": "array",
        "description": description,
        "x-kubernetes-list-type": "map",
        "x-kubernetes-list-map-keys": list(keys),
        "items": {"type": "object", "required": list(keys), "properties": properties},
    }


_CONSENSUS_STATUS: Final = _object(
    "Last observed state of the etcd cluster.",
    {
        "members": _integer("Number of voting etcd members."),
        "quorum": _integer("Number of voters that must acknowledge a write."),
        "healthy": _integer("Number of voters that responded to the last health check."),
        "leader": string("Name of the pod that is the etcd leader."),
        "selector": string("Label selector of the etcd member pods, for the scale subresource."),
        "updating": _boolean("True from the start of an update until its last member has caught up."),
        "wanted": _object(
            "Desired number of voters, and the inputs from which the operator derived it.",
            {
                "voters": _integer("Desired number of voters that is currently in effect."),
                "nodes": _integer("Value of `spec.dwcp.acp.nodes` when the desired number was decided."),
                "pods": _integer(
                    "Replica count of the consensus StatefulSet when the desired number was decided."
                ),
            },
            required=("voters", "nodes", "pods"),
        ),
    },
)
_LINK: Final = {
    "connected": _boolean("Whether the link is connected. Absent if its state is unknown."),
    "roundTripMicroseconds": _integer("Shortest observed round-trip time of the link, in microseconds."),
    "lossPerMille": _integer("Retransmitted packets per thousand in recent transfers over the link."),
    "message": string("Explanation of why the link is not connected."),
}

_CLUSTER_STATUS: Final = {
    "consensus": _CONSENSUS_STATUS,
    "regions": _list(
        "Last observed state of each region.",
        {
            "name": string("Name of the region."),
            "ready": _boolean("Whether all components of the region are ready."),
            "message": string("Explanation of why the region is not ready."),
            "version": string("NovaCron version that the region should run."),
            "without": {
                "type": "array",
                "description": "Settings that are skipped because the cluster lacks the required add-on.",
                "x-kubernetes-list-type": "set",
                "items": {"type": "string"},
            },
            "lastSeen": time(
                "Time when the region's cluster last responded. Set only while it is unreachable."
            ),
        },
    ),
    "removal": _object(
        "Most recent region to be removed or to lose voters or agents. The operator does this in one "
        "region at a time.",
        {
            "region": string("Name of the region that is being removed or scaled down."),
            "at": time("Time when the removal or scale-down began."),
        },
        required=("region", "at"),
    ),
}
_REGION_STATUS: Final = {
    "consensus": _CONSENSUS_STATUS,
    "version": string("Most recent NovaCron version that ran on all pods of the region."),
    "progress": _object(
        "Rollout progress of a region that is not ready.",
        {
            "left": _integer("Remaining steps: pods to replace, plus voters to add or remove."),
            "at": time("Time when the number of remaining steps last decreased."),
        },
    ),
    "api": _object(
        "Last observed state of the API pods.",
        {
            "desired": _integer("Number of API pods that the autoscaler requests."),
            "ready": _integer("Number of API pods that are ready."),
        },
    ),
    "agents": _object(
        "Last observed state of the DWCP node agents.",
        {
            "desired": _integer("Number of nodes that should run an agent."),
            "ready": _integer("Number of nodes whose agent is ready."),
        },
    ),
    "links": _list(
        "Last measured state of the network link to each peer region. The replica store probes the links.",
        {"region": string("Name of the region at the remote end of the link."), **_LINK},
        keys=("region",),
    ),
    "certificates": _list(
        "Certificates that the operator issued.",
        {
            "name": string("Name of the Secret that contains the certificate."),
            "end": time("Time when the certificate expires."),
        },
    ),
}
_FEDERATION_STATUS: Final = {
    "links": _list(
        "Last measured state of each link between regions. Disconnected links are listed first.",
        {
            "region": string("Name of the region at the local end of the link."),
            "peer": string("Name of the region at the remote end of the link."),
            "since": time("Time when the link last connected or disconnected."),
            "reason": string("Machine-readable reason for the link's state."),
            **_LINK,
        },
        keys=("region", "peer"),
    )
}

_VERSION_COLUMN: Final = ("Version", "string", ".spec.version")
_HEALTH_COLUMNS: Final = (
    ("Ready", "string", '.status.conditions[?(@.type=="Ready")].status'),
    ("Reason", "string", '.status.conditions[?(@.type=="Ready")].reason'),
    ("Message", "string", '.status.conditions[?(@.type=="Ready")].message'),
    ("Age", "date", ".metadata.creationTimestamp"),
)

CRDS: Final = (
    Crd(
        kind="NovaCronCluster",
        plural="novacronclusters",
        short_name="ncc",
        spec=NovaCronClusterSpec,
        status=_CLUSTER_STATUS,
        columns=(_VERSION_COLUMN, ("Management", "string", ".spec.management"), *_HEALTH_COLUMNS),
        scale=True,
    ),
    Crd(
        kind="NovaCronRegion",
        plural="novacronregions",
        short_name="ncr",
        spec=NovaCronRegionSpec,
        status=_REGION_STATUS,
        columns=(
            ("Cluster", "string", ".spec.cluster"),
            _VERSION_COLUMN,
            ("Voters", "integer", ".status.consensus.members"),
            *_HEALTH_COLUMNS,
        ),
        scale=True,
    ),
    Crd(
        kind="DWCPFederation",
        plural="dwcpfederations",
        short_name="dwcpfed",
        spec=DWCPFederationSpec,
        status=_FEDERATION_STATUS,
        columns=(("Topology", "string", ".spec.topology"), *_HEALTH_COLUMNS),
    ),
)


@cache
def manifests() -> tuple[Manifest, ...]:
    return tuple(map(crd_manifest, CRDS))


def crd_manifest(crd: Crd) -> Manifest:
    spec = {
        "group": names.API_GROUP,
        "names": {
            "kind": crd.kind,
            "listKind": f"{crd.kind}List",
            "plural": crd.plural,
            "singular": crd.kind.lower(),
            "shortNames": [crd.short_name],
            "categories": [names.PRODUCT],
        },
        "scope": "Namespaced",
        "conversion": {"strategy": "None"},
        "versions": [_version(crd)],
    }
    return manifest(
        "apiextensions.k8s.io/v1",
        "CustomResourceDefinition",
        f"{crd.plural}.{names.API_GROUP}",
        app=names.OPERATOR,
        component="operator",
        spec=spec,
    )


def _version(crd: Crd) -> dict[str, Any]:
    _, _, version = names.API_VERSION.partition("/")
    subresources: dict[str, Any] = {"status": {}}
    if crd.scale:
        subresources["scale"] = {
            "specReplicasPath": ".spec.dwcp.acp.nodes",
            "statusReplicasPath": ".status.consensus.members",
            "labelSelectorPath": ".status.consensus.selector",
        }
    return {
        "name": version,
        "served": True,
        "storage": True,
        "additionalPrinterColumns": [
            {"name": name, "type": kind, "jsonPath": path} for name, kind, path in crd.columns
        ],
        "subresources": subresources,
        "schema": {
            "openAPIV3Schema": {
                "type": "object",
                "required": ["spec"],
                "properties": {
                    "apiVersion": {"type": "string"},
                    "kind": {"type": "string"},
                    "metadata": {"type": "object"},
                    "spec": _spec(crd),
                    "status": _status(crd.status),
                },
            }
        },
    }


def _spec(crd: Crd) -> Schema:
    schema = json_schema(crd.spec, strict=False, cel=True)
    if crd.spec is NovaCronRegionSpec:
        # A rollback to a commit of 3.7 compares its NovaCronRegion with a dry run against this CRD. An
        # undeclared field would fail that comparison, so Argo CD would never apply the old CRD.
        schema = deepcopy(schema)
        schema["properties"]["consensus"]["properties"]["rightsInMesh"] = _boolean(
            "Not a setting. It lets a region roll back to the manifests of NovaCron 3.7, which contain it."
        )
        schema["properties"]["serviceMesh"]["properties"]["loadBalancer"] = {
            "type": "string",
            "description": "Not a setting. It lets a region roll back to the manifests of NovaCron 3.7.",
        }
    return schema


def _status(properties: dict[str, Any]) -> dict[str, Any]:
    generation = "The `metadata.generation` that this status describes."
    common = {
        "observedGeneration": {"type": "integer", "format": "int64", "description": generation},
        "conditions": {
            **_list("Standard Kubernetes conditions: Ready, Progressing and Degraded.", {}, keys=("type",)),
            "items": _condition(),
        },
    }
    return _object("State that the operator last observed.", {**common, **properties})


def _condition() -> dict[str, Any]:
    """Return the schema of metav1.Condition, with its upstream limits."""
    return {
        "type": "object",
        "required": ["type", "status", "lastTransitionTime", "reason", "message"],
        "properties": {
            "type": {**string("Type of the condition."), "maxLength": 316},
            "status": {**string("Whether the condition applies."), "enum": ["True", "False", "Unknown"]},
            "observedGeneration": {
                **_integer("The `metadata.generation` that the condition describes."),
                "format": "int64",
                "minimum": 0,
            },
            "lastTransitionTime": time("Time when the status of the condition last changed."),
            "reason": {
                **string("Machine-readable reason for the condition, in CamelCase."),
                "minLength": 1,
                "maxLength": 1024,
                "pattern": "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
            },
            "message": {**string("Human-readable explanation of the condition."), "maxLength": 32768},
        },
    }
