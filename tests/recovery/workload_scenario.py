"""Restore the volumes of workloads that quotas, admission rules, taints or zones could keep from starting."""

import time
from pathlib import Path

from charts_py.contract import labels
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from tests.harness.kubectl import as_list
from tests.harness.report import CheckError, check_contains, check_equal
from tests.harness.wait import wait_until
from tests.recovery import claims, data
from tests.recovery.lab import Lab
from tests.recovery.procedures import CANCEL, RUN, UNDO, check_refused, deploy

_DEDICATED, _STOPPED = "pool/dedicated", "pool/stopped"
_DEDICATED_NODE = "node-c-0"
_IN_POOL = ("-n", "pool")
_IN_ZONE_B = ("-l", f"{labels.ZONE}=b")
_RESTORE = f"{RUN} --namespace pool --backup pool"


def _back_up(lab: Lab) -> None:
    deploy(lab)
    site, kubectl = lab.site, lab.site.kubectl
    kubectl("apply", "-f", Path(__file__).with_name("pool.yaml"))
    kubectl("rollout", "status", "deployments", *_IN_POOL, "--timeout=2m")

    # A restore leaves an expanded volume in this state if Git still requests the original size.
    capacity = "{capacity: {storage: 8Gi}}"
    kubectl("patch", "pv", claims.volume(site, _STOPPED), "-p", f"spec: {capacity}")
    kubectl("patch", "pvc/stopped", *_IN_POOL, "--subresource=status", "-p", f"status: {capacity}")

    for claim in (_DEDICATED, _STOPPED):
        claims.write(site, claim, "backed up")
    data.back_up_namespace(site, "pool")
    for claim in (_DEDICATED, _STOPPED):
        claims.write(site, claim, "too late")


def _refuse_quota_and_pod_security(lab: Lab) -> None:
    kubectl, level = lab.site.kubectl, "pod-security.kubernetes.io/enforce"
    kubectl("label", "namespace", "pool", f"{level}=restricted")
    kubectl("create", "quota", "storage", *_IN_POOL, "--hard=requests.storage=1500Mi")
    kubectl("wait", "quota/storage", *_IN_POOL, r"--for=jsonpath={.status.used.requests\.storage}=2Gi")

    output = check_refused(lab, _RESTORE, code=1)
    check_contains("ResourceQuota", output)
    check_contains("violates PodSecurity", output)
    kubectl("delete", "quota", "storage", *_IN_POOL)
    kubectl("label", "namespace", "pool", f"{level}-")


def _download_with_cordoned_node(lab: Lab) -> None:
    kubectl = lab.site.kubectl
    kubectl("taint", "node", _DEDICATED_NODE, "dedicated=data:NoSchedule")
    # Only its volume now ties this workload to zone b, which the scheduler would not choose by chance.
    stop = "spec: {replicas: 0, template: {spec: {nodeSelector: null}}}"
    kubectl("patch", "deployment/stopped", *_IN_POOL, "-p", stop)
    kubectl("taint", "nodes", *_IN_ZONE_B, "busy=true:PreferNoSchedule")
    wait_until("the pod is gone", lambda: not kubectl.items("pods", *_IN_POOL, "-l", "app=stopped"))

    lab.shell(f"{_RESTORE} --until check")
    kubectl("cordon", _DEDICATED_NODE)
    started_at = time.monotonic()
    lab.shell(f"{_RESTORE} --timeout 70", code=-1, kill_at=lambda line: "were unschedulable" in line)
    if (seconds := time.monotonic() - started_at) > 60:
        raise CheckError(f"the pod's reason appeared after {seconds:.0f} s")
    kubectl("uncordon", _DEDICATED_NODE)


def _refuse_rule_added_during_download(lab: Lab) -> None:
    kubectl, denial = lab.site.kubectl, "a PVC needs a cost center"
    policy = validating_policy(
        "cost-center",
        component="test",
        namespaces=["pool"],
        requests=match_writes("v1", "persistentvolumeclaims", operations=["CREATE"]),
        validations=[forbid_unless("object.metadata.?labels[?'cost-center'].hasValue()", denial)],
    )
    kubectl.apply(policy)
    dry_run = ("create", "--dry-run=server", "-f", "-")
    probe = as_list([claims.manifest("pool/probe")])
    wait_until("the rule is in effect", lambda: denial in kubectl.error_output(*dry_run, stdin=probe))

    check_contains(denial, check_refused(lab, _RESTORE, code=1))
    kubectl("delete", "-f", "-", stdin=as_list(policy))
    wait_until("the rule is gone", lambda: not kubectl.error_output(*dry_run, stdin=probe))


def _finish_restore(lab: Lab) -> None:
    site = lab.site
    previous = site.kubectl.get("pv", claims.volume(site, _STOPPED))["spec"]
    lab.shell(_RESTORE)
    data.check_pod_is_ready(site, "pool", "dedicated")
    for claim in (_DEDICATED, _STOPPED):
        check_equal(f"the file of {claim}", "backed up", claims.read(site, claim))

    restored = site.kubectl.get("pv", claims.volume(site, _STOPPED))["spec"]
    check_equal("the zone", previous["nodeAffinity"], restored["nodeAffinity"])
    check_equal("the size", "8Gi", restored["capacity"]["storage"])
    site.kubectl("taint", "node", _DEDICATED_NODE, "dedicated-")
    site.kubectl("taint", "nodes", *_IN_ZONE_B, "busy-")


def _lose_node_during_undo(lab: Lab) -> None:
    site, command = lab.site, f"{UNDO} --volume {_DEDICATED}"
    claims.block_deletion(site, _DEDICATED)
    lab.shell(command, code=-1, kill_at=claims.is_blocked)
    site.kubectl("cordon", _DEDICATED_NODE)
    claims.allow_deletion(site, _DEDICATED)

    check_contains(
        f"it ran before PVC {_DEDICATED} was switched", lab.shell(f"{command} --timeout 15", code=1)
    )
    check_equal("the file", "too late", claims.read(site, _DEDICATED))
    site.kubectl("uncordon", _DEDICATED_NODE)


def _lose_namespace_during_undo(lab: Lab) -> None:
    site = lab.site
    disk = claims.disk(site, _STOPPED)
    claims.block_deletion(site, _STOPPED)
    lab.shell(f"{UNDO} --volume {_STOPPED}", code=-1, kill_at=claims.is_blocked)
    claims.allow_deletion(site, _STOPPED)
    site.kubectl("delete", "namespace", "pool")

    lab.shell(f"{CANCEL} --namespace pool")
    data.check_no_temporary_objects(site)
    check_equal("the file on the retained disk", f"{_STOPPED} backed up", (disk / "file").read_text())


STEPS = {
    "a team with a dedicated node and an expanded volume has a backup": _back_up,
    "a lower quota and a stricter Pod Security level change no live object": _refuse_quota_and_pod_security,
    "a download that cannot start shows its pod's reason within a minute": _download_with_cordoned_node,
    "an admission rule that is added meanwhile changes no live object": _refuse_rule_added_during_download,
    "a tainted node gets its volume, and a stopped workload's keeps its zone and size": _finish_restore,
    "an undo fails if its workload stays down": _lose_node_during_undo,
    "an undo can be canceled after its namespace is deleted": _lose_namespace_during_undo,
}
