"""Generate the objects that the operator needs in each namespace whose KubeVirt VMs it replicates.

Everything that the operator creates there is owned by a generated PodTemplate. When the namespace is removed
from the fleet file, those objects are therefore deleted too, even though the operator no longer has
permissions in it.
"""

from __future__ import annotations

from functools import partial
from typing import Any, Final

from charts_py.contract import names
from charts_py.contract.access.certificates import agent_name, vm_sender_certificate
from charts_py.contract.external import ExternalObject
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.contract.settings.dwcp import Peer
from charts_py.contract.settings.vms import ProtectedVMSpec
from charts_py.resources import certificates, pods, rbac
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.objects import manifest
from charts_py.resources.operator import crds
from charts_py.resources.rbac import rule

COMPONENT: Final = "vms"

RESOURCES: Final = compute("100m", "256Mi", memory_limit="1Gi")

QEMU_USER: Final = 107
"""The user ID of KubeVirt's VMs. No other user can read their disks."""

_CRD: Final = crds.Crd(
    kind="ProtectedVM",
    plural="protectedvms",
    short_name="pvm",
    spec=ProtectedVMSpec,
    status={
        "newestCopy": crds.time("Timestamp of the most recent complete recovery point."),
        "message": crds.string("Progress of the current sync, or why there is no newer recovery point."),
        "tried": crds.time("Time when the most recent sync started."),
        "backupRefused": crds.time(
            "Time when KubeVirt last failed to start a backup. Volume snapshots are used for a day after it."
        ),
        "copy": crds.string("Internal description of the sync in progress, read by the pod that sends it."),
    },
    columns=(
        ("To", "string", ".spec.to"),
        ("Latest recovery point", "date", ".status.newestCopy"),
        ("Message", "string", ".status.message"),
    ),
)

_object: Final = partial(manifest, app=names.VMS, component=COMPONENT)


def manifests(region: Region) -> list[Manifest]:
    if not region.vms:
        return []
    receivers: dict[str, list[Peer]] = {}
    for each in region.vms:
        (peer,) = (peer for peer in region.peers if peer.region == each.to)
        namespace_peers = receivers.setdefault(each.select.namespace, [])
        if peer not in namespace_peers:
            namespace_peers.append(peer)
    objects = [crds.crd_manifest(_CRD), *_replication_policy(sorted(receivers))]
    for namespace, peers in receivers.items():
        objects += _namespace_objects(region, namespace, peers)
    return objects


_OPERATOR: Final = names.service_account_user(names.SYSTEM_NAMESPACE, names.OPERATOR)
_OWN_SECRET: Final = f"object.metadata.name.startsWith('{names.VMS}-')"
_POD_IS_SAFE: Final = " && ".join(
    (
        f"object.spec.serviceAccountName == '{names.VMS}'",
        "![object.spec.?hostPID, object.spec.?hostIPC, object.spec.?hostNetwork].exists(each, "
        "each.orValue(false))",
        # Webhooks may inject ConfigMap and Downward API volumes, for example for a company's CA bundle.
        "object.spec.volumes.all(volume, has(volume.emptyDir) || has(volume.configMap) || "
        "has(volume.downwardAPI) || has(volume.persistentVolumeClaim) || "
        f"(has(volume.secret) && (volume.secret.secretName == '{names.tls_secret(names.VMS)}' || "
        f"(volume.secret.secretName == object.metadata.name && {_OWN_SECRET}))))",
        "(object.spec.containers + object.spec.?initContainers.orValue([])).all(each, !has(each.envFrom) && "
        "each.?env.orValue([]).all(one, !has(one.valueFrom) || has(one.valueFrom.fieldRef)) && "
        # This also rules out privileged containers.
        "!each.?securityContext.?allowPrivilegeEscalation.orValue(true) && "
        "each.?securityContext.?capabilities.?add.orValue([]).size() == 0)",
    )
)


def _replication_policy(namespaces: list[str]) -> list[Manifest]:
    """Return a policy that limits the operator to creating replication pods and their Secrets.

    Without it, the operator could use a pod to read every Secret in the namespace, or a privileged pod to
    read every Secret on the node. It could also impersonate other accounts with a Secret of another type.
    """
    is_safe = (
        f"request.resource.resource == 'secrets' ? object.type == 'Opaque' && {_OWN_SECRET} : {_POD_IS_SAFE}"
    )
    message = "in a VM namespace, the operator may only create replication pods"
    return validating_policy(
        names.VMS,
        app=names.VMS,
        component=COMPONENT,
        namespaces=namespaces,
        requests=match_writes("v1", "pods", "secrets", operations=["CREATE"]),
        conditions={"by-the-operator": f"request.userInfo.username == '{_OPERATOR}'"},
        validations=[forbid_unless(is_safe, message)],
    )


def externals(region: Region) -> list[ExternalObject]:
    namespaces = {each.select.namespace for each in region.vms or ()}
    return [
        ExternalObject.create("Namespace", each, "the team that runs the VMs in it")
        for each in sorted(namespaces)
    ]


def _namespace_objects(region: Region, namespace: str, peers: list[Peer]) -> list[Manifest]:
    return [
        _object("v1", "ServiceAccount", names.VMS, namespace=namespace, automountServiceAccountToken=False),
        *rbac.role_and_binding(
            names.VMS,
            rules([peer.region for peer in peers]),
            rbac.account(names.OPERATOR, names.SYSTEM_NAMESPACE),
            namespace=namespace,
            app=names.VMS,
            component=COMPONENT,
        ),
        *certificates.for_requests(region, vm_sender_certificate(region, namespace), component=COMPONENT),
        *(_pod_template(region, namespace, peer) for peer in peers),
    ]


def rules(receivers: list[str]) -> list[rbac.Rule]:
    """Return the operator's RBAC rules in a VM namespace. `receivers` are the names of the target regions."""
    return [
        rule("kubevirt.io", ["virtualmachines", "virtualmachineinstances"], ["list"]),
        rule(
            "subresources.kubevirt.io",
            ["virtualmachineinstances/freeze", "virtualmachineinstances/unfreeze"],
            ["update"],
        ),
        rule("snapshot.storage.k8s.io", ["volumesnapshots"], ["list", "create", "delete"]),
        rule("", ["persistentvolumeclaims", "pods"], ["list", "create", "delete"]),
        rule("backup.kubevirt.io", ["virtualmachinebackups"], ["list", "create", "delete"]),
        rule("backup.kubevirt.io", ["virtualmachinebackuptrackers"], ["list", "create"]),
        rule("", ["secrets"], ["create"]),
        rule("", ["podtemplates"], ["get"], *map(names.vm_pods, receivers)),
        rule(names.API_GROUP, ["protectedvms"], ["list", "create", "delete"]),
        rule(names.API_GROUP, ["protectedvms/status"], ["patch"]),
    ]


def _pod_template(region: Region, namespace: str, peer: Peer) -> Manifest:
    """Return the template of the pod that sends one recovery point. The operator adds the disks."""
    template = {
        "metadata": pods.metadata(region, names.VMS, component=COMPONENT),
        "spec": _pod(region, peer),
    }
    return _object("v1", "PodTemplate", names.vm_pods(peer.region), namespace=namespace, template=template)


def _pod(region: Region, peer: Peer) -> dict[str, Any]:
    container = pods.container(
        names.VM_CONTAINER,
        region.image("operator"),
        args=[
            *commands.SEND_VM_ARGUMENTS,
            *("--to", peer.endpoint, "--peer", agent_name(region.environment, peer.region)),
            *("--tls", commands.TLS_MOUNT),
        ],
        # The termination message is the only way for the operator to learn why the pod failed.
        terminationMessagePolicy="FallbackToLogsOnError",
        resources=RESOURCES.manifest(),
        mounts=[pods.TLS_MOUNT, pods.TMP_MOUNT],
    )
    user = {"runAsUser": QEMU_USER, "runAsGroup": QEMU_USER, "fsGroup": QEMU_USER}
    return pods.spec(
        container,
        account=names.VMS,
        restart="Never",
        security={"securityContext": {**pods.pod_security(), **user}},
        volumes=[pods.tls_volume(names.VMS), pods.TMP_VOLUME],
    )
