"""The PersistentVolume controller and a CSI provisioner."""

from charts_py.contract import selectors
from charts_py.contract.schema.quantity import parse_quantity
from charts_py.restore.decisions.inventory import is_terminating, uid
from tests.restore.model.objects import (
    PV,
    PVC,
    SELECTED_NODE,
    ZONE,
    annotations_of,
    claims_of,
    key_of,
    labels_of,
    make,
    phase,
)

DRIVER = "disks.example.com"
_PROVISIONED_BY = "pv.kubernetes.io/provisioned-by"


def reconcile_claims(world):
    for claim in world.all(PVC):
        if is_terminating(claim):
            if not _is_in_use(world, claim) and not claim["metadata"].get("finalizers"):
                world.remove(claim)
        elif "volumeName" in claim["spec"]:
            _bind(world, claim)
        elif not _is_delayed(world, claim) and (available := available_volumes(world, claim)):
            bind_to(world, claim, available[0])
        elif "selector" not in claim["spec"] and not waits_for_consumer(world, claim):
            provision(world, claim)


def _is_in_use(world, claim):
    return any("nodeName" in pod["spec"] and key_of(claim) in claims_of(pod) for pod in world.all("pods"))


def _class_of(world, claim):
    return world.objects["storageclasses"].get(claim["spec"].get("storageClassName"), {})


def _is_delayed(world, claim):
    return _class_of(world, claim).get("volumeBindingMode") == "WaitForFirstConsumer"


def has_provisioner(world, claim):
    return _class_of(world, claim).get("provisioner") not in (None, "kubernetes.io/no-provisioner")


def waits_for_consumer(world, claim):
    is_placed = "volumeName" in claim["spec"] or SELECTED_NODE in annotations_of(claim)
    return _is_delayed(world, claim) and not is_placed


def available_volumes(world, claim):
    """Return the unclaimed volumes that fit, smallest first. Kubernetes prefers them to a new volume."""
    wanted, matches = claim["spec"], []
    for volume in world.all(PV):
        spec = volume["spec"]
        if phase(volume) != "Available" or "claimRef" in spec or is_terminating(volume):
            continue
        if (
            spec.get("storageClassName", "") == wanted.get("storageClassName", "")
            and spec.get("volumeMode", "Filesystem") == wanted.get("volumeMode", "Filesystem")
            and set(wanted["accessModes"]) <= set(spec["accessModes"])
            and _capacity(volume) >= parse_quantity(wanted["resources"]["requests"]["storage"])
            and selectors.matches(wanted.get("selector", {}), labels_of(volume))
        ):
            matches.append(volume)
    return sorted(matches, key=_capacity)


def _capacity(volume):
    return parse_quantity(volume["spec"]["capacity"]["storage"])


def bind_to(world, claim, volume):
    _bind(world, world.patch(claim, spec={"volumeName": key_of(volume)}))


def move_data(world, claim, content):
    """Act as Velero's data mover, whose own PVC has no selector and thus also takes an Available volume."""
    available = available_volumes(world, {"spec": claim["spec"] | {"selector": {}}})
    if available and not _is_delayed(world, claim):
        volume = available[0]
    elif has_provisioner(world, claim):
        own = {"namespace": "velero", "name": f"novacron-files-{uid(claim)}", "uid": f"uid-{world.revision}"}
        volume = _create_volume(world, claim, own)
    else:
        return
    world.disks[key_of(volume)] = content
    labels = claim["spec"]["selector"]["matchLabels"]
    bind_to(world, claim, world.patch(volume, metadata={"labels": labels}))


def _reference(claim):
    return {key: claim["metadata"][key] for key in ("namespace", "name", "uid")}


def _bind(world, claim):
    volume = world.objects[PV].get(claim["spec"]["volumeName"])
    reserved = volume["spec"].get("claimRef", {}) if volume else {}
    is_taken = any(reserved.get(key, value) != value for key, value in _reference(claim).items())
    if volume is None or is_taken:
        if phase(claim) == "Bound":
            world.set_status(claim, phase="Lost")
    elif phase(claim) != "Bound":
        _set_phase(world, world.patch(volume, spec={"claimRef": _reference(claim)}), "Bound")
        world.set_status(claim, phase="Bound", capacity=volume["spec"]["capacity"])


def provision(world, claim):
    if has_provisioner(world, claim):
        bind_to(world, claim, _create_volume(world, claim, _reference(claim)))


def _create_volume(world, claim, requester):
    """The volume and its directory are named after the PVC that `requester` refers to."""
    storage_class = _class_of(world, claim)
    name = location = f"pvc-{requester['uid']}"
    node = world.objects["nodes"].get(annotations_of(claim).get(SELECTED_NODE)) or world.all("nodes")[0]
    in_zone = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [labels_of(node)[ZONE]]}]}
    spec = {
        "accessModes": claim["spec"]["accessModes"],
        "capacity": claim["spec"]["resources"]["requests"],
        "volumeMode": claim["spec"].get("volumeMode", "Filesystem"),
        "storageClassName": key_of(storage_class),
        "claimRef": _reference(claim),
        "persistentVolumeReclaimPolicy": storage_class.get("reclaimPolicy", "Delete"),
        "csi": {"driver": DRIVER, "volumeHandle": name},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [in_zone]}},
    }
    if pattern := storage_class.get("parameters", {}).get("subDir"):
        location = pattern.format(volume=name, **requester)
        spec["csi"]["volumeAttributes"] = {"server": "nas", "share": "/export", "subDir": location}
    world.disks.attach(name, location)
    return world.create(
        make("PersistentVolume", name, metadata={"annotations": {_PROVISIONED_BY: DRIVER}}, spec=spec)
    )


def reconcile_volumes(world):
    """Only the policy Delete deletes a disk. Deleting its PersistentVolume leaves the disk behind."""
    claim_uids = {each["metadata"]["uid"] for each in world.all(PVC)}
    for volume in world.all(PV):
        holder = volume["spec"].get("claimRef", {}).get("uid")
        if holder in claim_uids:
            continue
        if is_terminating(volume):
            if not volume["metadata"].get("finalizers"):
                world.remove(volume)
        elif holder is None:
            _set_phase(world, volume, "Available")
        elif phase(volume) not in ("Released", "Failed"):
            _set_phase(world, volume, "Released")
        elif volume["spec"]["persistentVolumeReclaimPolicy"] == "Delete":
            _delete_disk(world, volume)


def _delete_disk(world, volume):
    if _PROVISIONED_BY not in annotations_of(volume):
        world.set_status(volume, phase="Failed", message="no deletable volume plugin matched")
    elif key_of(volume) not in world.faults:
        world.disks.pop(key_of(volume), None)
        world.delete(volume)


def _set_phase(world, volume, new):
    if phase(volume) != new:
        world.set_status(volume, phase=new, lastPhaseTransitionTime=world.timestamp)
