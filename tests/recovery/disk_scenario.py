"""A restore keeps the disks that the user wants to keep, and offers those that have the only copy."""

from tests.harness.kubectl import Object
from tests.harness.report import check_contains, check_equal
from tests.recovery import apps, claims, data
from tests.recovery.lab import REGION, Lab
from tests.recovery.procedures import RUN, UNDO
from tests.recovery.storage import storage_class

_DELETE = f"novacron restore delete-volumes {REGION}"


def _lose_namespace(lab: Lab, namespace: str, objects: list[Object]) -> None:
    """Delete the namespace, and create its objects again as Argo CD would."""
    lab.site.kubectl("delete", "namespace", namespace)
    apps.start(lab, namespace, *objects)


def _keep_retain_policy(lab: Lab) -> None:
    apps.start(lab, "kept", *apps.manifests("kept/data"))
    first = claims.retain(lab.site, "kept/data")
    claims.write(lab.site, "kept/data", "backed up")
    data.back_up_namespace(lab.site, "kept")

    lab.shell(f"{RUN} --volume kept/data --backup kept")
    volume = lab.site.storage.persistent_volume(claims.volume(lab.site, "kept/data"))
    check_equal("the reclaim policy", "Retain", volume["spec"]["persistentVolumeReclaimPolicy"])
    lab.shell(f"{_DELETE} {first}")


def _start_over_later(lab: Lab) -> None:
    claims.write(lab.site, "kept/data", "in no backup")
    lab.shell(f"{RUN} --volume kept/data --backup kept --start-over")
    check_equal("the restored file", "backed up", claims.read(lab.site, "kept/data"))

    lab.shell(f"{UNDO} --volume kept/data")
    check_equal("the file after the undo", "in no backup", claims.read(lab.site, "kept/data"))
    apps.remove(lab, "kept")


def _use_only_copies(lab: Lab) -> None:
    classes = [storage_class("retained"), storage_class("retained-host-path", volumeType="hostPath")]
    objects = [*apps.manifests("only/old", "retained"), *apps.manifests("only/skipped", "retained-host-path")]
    apps.start(lab, "only", *classes, *objects)
    claims.write(lab.site, "only/old", "backed up")
    data.back_up_namespace(lab.site, "only")

    objects += apps.manifests("only/young", "retained")
    apps.start(lab, "only", *objects)
    options = {}
    for claim in ("only/old", "only/skipped", "only/young"):
        claims.write(lab.site, claim, "in no backup")
        options[claim] = f"--use-volume {claims.volume(lab.site, claim)}"
    _lose_namespace(lab, "only", objects)

    command = f"{RUN} --namespace only --backup only"
    output = lab.shell(command, answer="no", code=2)
    for option in options.values():
        check_contains(option, output)
    lab.shell(f"{command} {options['only/skipped']} {options['only/young']}")
    files = [claims.read(lab.site, claim) for claim in options]
    check_equal("the files", ["backed up", "in no backup", "in no backup"], files)
    apps.remove(lab, "only")


def _keep_shared_directory(lab: Lab) -> None:
    objects = apps.manifests("nfs/data", "by-claim", is_annotated=True)
    apps.start(lab, "nfs", storage_class("by-claim", subDir="{namespace}-{name}"), *objects)
    claims.write(lab.site, "nfs/data", "backed up")
    data.back_up_namespace(lab.site, "nfs")
    claims.write(lab.site, "nfs/data", "in no backup")
    survivor = claims.volume(lab.site, "nfs/data")
    _lose_namespace(lab, "nfs", objects)
    replacement = claims.volume(lab.site, "nfs/data")

    lab.shell(f"{RUN} --namespace nfs --backup nfs --use-volume {survivor}")
    check_contains(survivor, lab.shell(f"{_DELETE} {replacement}", code=2))
    check_equal("the live file", "in no backup", claims.read(lab.site, "nfs/data"))
    apps.remove(lab, "nfs")


STEPS = {
    "a restored volume keeps the Retain policy that its class lacks": _keep_retain_policy,
    "an undo after a later --start-over returns to the newest writes": _start_over_later,
    "the disks of a skipped and a new PVC are offered and used": _use_only_copies,
    "delete-volumes keeps a directory that a bound PVC also uses": _keep_shared_directory,
}
