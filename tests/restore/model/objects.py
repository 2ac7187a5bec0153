"""Build and inspect the objects of the model."""

import pickle

from charts_py.contract import names

PVC, PV = "persistentvolumeclaims", "persistentvolumes"
ZONE = "topology.kubernetes.io/zone"
SELECTED_NODE = "volume.kubernetes.io/selected-node"
CLAIM_SPEC = {
    "accessModes": ["ReadWriteOnce"],
    "storageClassName": "ssd",
    "resources": {"requests": {"storage": "1Gi"}},
}


def make(kind, name, api="v1", metadata=None, **body):
    namespace, _, name = name.rpartition("/")
    identity = {"name": name, **({"namespace": namespace} if namespace else {})}
    return {"apiVersion": api, "kind": kind, "metadata": identity | (metadata or {}), **body}


def clone(value):
    return pickle.loads(pickle.dumps(value))


def key_of(manifest):
    metadata = manifest["metadata"]
    return f"{metadata['namespace']}/{metadata['name']}" if "namespace" in metadata else metadata["name"]


def phase(manifest):
    return (manifest or {}).get("status", {}).get("phase")


def labels_of(manifest):
    return manifest["metadata"].get("labels", {})


def annotations_of(manifest):
    return manifest["metadata"].get("annotations", {})


def claims_of(pod):
    claims = []
    for volume in pod["spec"].get("volumes", []):
        if "persistentVolumeClaim" in volume:
            claims.append(f"{pod['metadata']['namespace']}/{volume['persistentVolumeClaim']['claimName']}")
    return claims


def owned_by(owner):
    reference = {"apiVersion": owner["apiVersion"], "kind": owner["kind"], "controller": True}
    reference |= {"name": owner["metadata"]["name"], "uid": owner["metadata"]["uid"]}
    return {"ownerReferences": [reference]}


def pod_spec(*claim_names):
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in claim_names]
    mounts = [{"name": name, "mountPath": f"/{name}"} for name in claim_names]
    return {"containers": [{"name": "main", "image": "example", "volumeMounts": mounts}], "volumes": volumes}


def backup_pod(namespace, **metadata):
    metadata["labels"] = {"app": names.CONSENSUS_BACKUP}
    return make("Pod", f"{namespace}/{names.CONSENSUS_BACKUP}", metadata=metadata, spec=pod_spec())
