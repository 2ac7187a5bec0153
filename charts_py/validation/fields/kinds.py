"""Find the fields of an object that the API server refuses although they match the schema."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import mapping, string_map, text
from charts_py.contract.manifest import Manifest, ObjectId, qualified_kind
from charts_py.contract.workload_kinds import HPA, ROLLOUT
from charts_py.validation.fields import network, rbac, workloads
from charts_py.validation.fields.formats import DATA_KEY, DNS_LABEL, text_format
from charts_py.validation.fields.pods import POD_SPEC_WITH_HOSTNAME
from charts_py.validation.fields.shared import CLAIM_SPEC, CORE_METADATA, METADATA, SELECTOR
from charts_py.validation.fields.table import Fields, Invalid, Section, ValueCheck, keys, required

_MAX_DATA_BYTES: Final = 1024 * 1024
_SECRET_KEYS: Final = {
    "kubernetes.io/tls": ("tls.crt", "tls.key"),
    "kubernetes.io/dockerconfigjson": (".dockerconfigjson",),
    "kubernetes.io/dockercfg": (".dockercfg",),
    "kubernetes.io/ssh-auth": ("ssh-privatekey",),
}


def _secret_has_keys_of_type(secret: Section) -> Iterator[Invalid]:
    for key in _SECRET_KEYS.get(text(secret, "type"), ()):
        if key not in mapping(secret, "data") and key not in mapping(secret, "stringData"):
            yield Invalid("type", f"this type of Secret needs the key {key}", "add the key")


def _data_fits(config_map: Section) -> Iterator[Invalid]:
    if sum(map(len, string_map(config_map, "data").values())) > _MAX_DATA_BYTES:
        yield Invalid("data", "the data exceeds 1 MiB", "split the ConfigMap")


def _name_of_up_to(length: int) -> ValueCheck:
    return text_format(
        "name for this kind", f"use up to {length} characters", lambda name: len(name) <= length
    )


def _with_spec(spec: Fields, **metadata: ValueCheck) -> Fields:
    return Fields(required("spec"), metadata=CORE_METADATA.extended(**metadata), spec=spec)


_OBJECT: Final = Fields(metadata=METADATA)
_DATA: Final = Fields(keys(DATA_KEY))
_KINDS: Final = {
    "ConfigMap": _OBJECT.extended(_data_fits, metadata=CORE_METADATA, data=_DATA, binaryData=_DATA),
    "Secret": _OBJECT.extended(
        _secret_has_keys_of_type, metadata=CORE_METADATA, data=_DATA, stringData=_DATA
    ),
    "PersistentVolumeClaim": _with_spec(CLAIM_SPEC),
    "Pod": _with_spec(POD_SPEC_WITH_HOSTNAME),
    "Deployment.apps": _with_spec(workloads.DEPLOYMENT_SPEC),
    "DaemonSet.apps": _with_spec(workloads.DAEMON_SET_SPEC),
    "ReplicaSet.apps": _with_spec(workloads.REPLICA_SET_SPEC),
    ROLLOUT: _OBJECT.extended(spec=workloads.ROLLOUT_SPEC),
    "StatefulSet.apps": _with_spec(workloads.STATEFUL_SET_SPEC, name=DNS_LABEL),
    # A Job's name becomes a label value, and a CronJob appends 11 characters to name its Jobs.
    "Job.batch": _with_spec(workloads.JOB_SPEC, name=_name_of_up_to(63)),
    "CronJob.batch": _with_spec(workloads.CRON_JOB_SPEC, name=_name_of_up_to(52)),
    HPA: _with_spec(workloads.HPA_SPEC),
    "PodDisruptionBudget.policy": _OBJECT.extended(spec=Fields(selector=SELECTOR)),
    "Service": _with_spec(network.SERVICE_SPEC),
    "Ingress.networking.k8s.io": _with_spec(network.INGRESS_SPEC),
    "NetworkPolicy.networking.k8s.io": _OBJECT.extended(spec=network.NETWORK_POLICY_SPEC),
    f"Role.{rbac.GROUP}": rbac.ROLE,
    f"ClusterRole.{rbac.GROUP}": rbac.CLUSTER_ROLE,
    f"RoleBinding.{rbac.GROUP}": rbac.ROLE_BINDING,
    f"ClusterRoleBinding.{rbac.GROUP}": rbac.CLUSTER_ROLE_BINDING,
}


def invalid_fields(identity: ObjectId, manifest: Manifest) -> list[Invalid]:
    return _KINDS.get(qualified_kind(identity), _OBJECT).problems(manifest)
