"""The controllers of Deployments and StatefulSets, and the kubelet."""

from charts_py.restore.decisions.inventory import is_terminating
from tests.restore.model.objects import CLAIM_SPEC, claims_of, key_of, make, owned_by, phase, pod_spec

_READY = {"type": "Ready", "status": "True"}


def deployment(name, *claim_names):
    labels = {"app": name.partition("/")[2]}
    template = {"metadata": {"labels": labels}, "spec": pod_spec(*claim_names)}
    spec = {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}
    return make("Deployment", name, "apps/v1", spec=spec)


def stateful_set(name, replicas=1):
    manifest = deployment(name) | {"kind": "StatefulSet"}
    manifest["spec"]["replicas"] = replicas
    manifest["spec"]["volumeClaimTemplates"] = [{"metadata": {"name": "data"}, "spec": CLAIM_SPEC}]
    return manifest


def is_ready(pod):
    return _READY in pod["status"].get("conditions", []) and not is_terminating(pod)


def reconcile(world):
    for each in world.all("deployments"):
        desired = make("ReplicaSet", f"{key_of(each)}-1", "apps/v1", owned_by(each), spec=each["spec"])
        if replica_set := world.ensure(desired):
            world.set_status(each, **replica_set.get("status", {}))
            if replica_set["spec"] != each["spec"]:
                world.patch(replica_set | {"spec": each["spec"]})

    for each in [*world.all("replicasets"), *world.all("statefulsets")]:
        owners, replicas = owned_by(each)["ownerReferences"], each["spec"].get("replicas", 1)
        pods = [pod for pod in world.all("pods") if pod["metadata"].get("ownerReferences") == owners]
        for pod in sorted(pods, key=key_of)[replicas:]:
            world.delete(pod)
        if each["kind"] == "StatefulSet":
            for ordinal in range(replicas):
                _create_member(world, each, f"{each['metadata']['name']}-{ordinal}")
        elif len(pods) < replicas:
            _create_pod(world, each, f"{each['metadata']['name']}-{world.revision}", [])
        world.set_status(each, replicas=len(pods), readyReplicas=sum(map(is_ready, pods)))


def _create_member(world, owner, name):
    namespace = owner["metadata"]["namespace"]
    if phase(world.objects["pods"].get(f"{namespace}/{name}")) == "Running":
        return
    volumes = []
    for template in owner["spec"].get("volumeClaimTemplates", []):
        claim = f"{template['metadata']['name']}-{name}"
        live = world.ensure(make("PersistentVolumeClaim", f"{namespace}/{claim}", spec=template["spec"]))
        if live is None or is_terminating(live):
            return
        volumes.append({"name": template["metadata"]["name"], "persistentVolumeClaim": {"claimName": claim}})
    _create_pod(world, owner, name, volumes)


def _create_pod(world, owner, name, volumes):
    template = owner["spec"]["template"]
    metadata = template.get("metadata", {}) | owned_by(owner)
    spec = template["spec"] | {"volumes": [*volumes, *template["spec"].get("volumes", [])]}
    world.ensure(make("Pod", f"{owner['metadata']['namespace']}/{name}", metadata=metadata, spec=spec))


def run_pods(world):
    """A pod starts in one round and becomes ready in the next, unless a volume contains `corrupt`."""
    for pod in world.all("pods"):
        if is_terminating(pod):
            if not pod["metadata"].get("finalizers"):
                world.remove(pod)
            continue
        if "nodeName" not in pod["spec"] or is_ready(pod) or phase(pod) in ("Succeeded", "Failed"):
            continue
        contents = [world.disks.get(world.disk_of(claim)) for claim in claims_of(pod)]
        if None in contents:
            continue

        crashes = "corrupt" in contents
        ready = phase(pod) == "Running" and not crashes
        state = {"waiting": {"reason": "CrashLoopBackOff"}} if crashes else {"running": {}}
        world.set_status(
            pod,
            phase="Running",
            conditions=[{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": str(ready)}],
            containerStatuses=[{"name": "main", "ready": ready, "state": state}],
            initContainerStatuses=[{"state": {"running": {}}} for _ in pod["spec"].get("initContainers", [])],
        )
