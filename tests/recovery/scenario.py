"""What a user goes through: a drill, the loss of everything, and the way back that `restore plan` prints."""

from __future__ import annotations

import json
import re
import shutil
import sys
from contextlib import ExitStack
from dataclasses import dataclass
from pathlib import Path

from charts_py.contract import names
from charts_py.contract.processes.backup_drill import parse
from tests import worker
from tests.e2e import apply
from tests.e2e.control_plane import ControlPlane, start_control_plane, start_etcd
from tests.e2e.kubectl import Object, as_list, run
from tests.e2e.kwok import LocalCommands, nodes, start_nodes
from tests.e2e.region_tree import RegionTree, issued, read_regions
from tests.guide_examples import example
from tests.harness.background import background
from tests.harness.processes import Supervisor
from tests.harness.report import CheckError, Report
from tests.harness.toolchain import BINARIES, CHECKOUT
from tests.harness.wait import until
from tests.recovery.member import Member
from tests.recovery.node_agent import DAEMON_SET, NodeAgent
from tests.recovery.velero import BUCKET, DEPLOYMENT, FAR_BUCKET, start_store, start_velero, velero
from tests.repository import Repository, write_program

PROGRAM = """\
# dwcp-runtime as the pods of the backups have it, with the folders and addresses of this machine.
case "$2" in
save) set -- "$@" --insecure --peers "$PEERS" --to "$VOLUME" ;;
rehearse)
  # A real pod starts when its volume is there.
  until [ -e "$VOLUME" ]; do sleep 0.1; done
  set -- "$@" --from "$VOLUME" ;;
esac
exec {python} -m dwcp_runtime.cli.runtime "$@" --tools "$TOOLS"
"""

TOKENS: Object = {
    "apiVersion": "v1",
    "kind": "Secret",
    "metadata": {"name": names.API_TOKENS, "namespace": names.NAMESPACE},
    "data": {"ann": "bGluZQ=="},
}
"""What people made and Git never had."""


@dataclass(frozen=True, kw_only=True)
class Site:
    supervisor: Supervisor
    cluster: ControlPlane
    tree: RegionTree
    repository: Repository
    member: Member
    volumes: Path


def run_recovery(supervisor: Supervisor, report: Report) -> None:
    up = "a region runs, and Velero reaches its bucket"
    backed_up = "a backup holds one consensus snapshot, saved by Velero's own hook"
    drilled = "a drill restores it beside the region, tells RTO and RPO, and leaves nothing behind"
    lost = "the namespace, the member and its disk are gone"
    restored = "the commands of `restore plan --after namespace` bring all of it back"
    with ExitStack() as stack:
        site = report.make(up, lambda: _start(supervisor, stack))
        if site is None:
            return
        report.played.update(
            {
                "Velero's node agent": "copies folders of this machine, where pods would have volumes",
                "kubelets": "KWOK: pods are Ready at once, and `exec` runs on this machine",
            }
        )
        report.step(backed_up, lambda: _back_up(site), needs=up)
        report.step("guide: velero backup create try", lambda: _try(site), needs=backed_up)
        report.step(drilled, lambda: _drill(site), needs=backed_up)
        report.step("the drills' account may order no other restore", lambda: _nothing_else(site), needs=up)
        report.step(lost, lambda: _lose(site), needs=backed_up)
        report.step(restored, lambda: _restore(site), needs=lost)
        report.step(
            "consensus comes back from that one snapshot, with every key of it",
            lambda: _recover(site),
            needs=restored,
        )


def _start(supervisor: Supervisor, stack: ExitStack) -> Site:
    repository, tree = _fleet(supervisor.folder / "fleet", start_store(supervisor))
    cluster = start_control_plane(supervisor, start_etcd(supervisor), "recovery")
    member, volumes = Member(supervisor), supervisor.folder / "volumes"
    (volumes / names.NAMESPACE).mkdir(parents=True)
    programs = supervisor.folder / "programs"
    write_program(programs / "dwcp-runtime", PROGRAM.format(python=sys.executable))
    shared = {"PEERS": member.peers, "TOOLS": str(BINARIES), "PYTHONPATH": str(CHECKOUT)}
    inside = (names.NAMESPACE, names.DRILL_NAMESPACE, names.RESTORE_NAMESPACE)
    commands = LocalCommands(
        port=worker.port(),
        programs=programs,
        variables={each: {**shared, "VOLUME": str(volumes / each)} for each in inside},
    )
    kubectl = cluster.kubectl
    start_nodes(supervisor, cluster, nodes("local", ["a"]), commands=commands)
    kubectl("create", "namespace", names.VELERO_NAMESPACE)
    kubectl.apply([DAEMON_SET, DEPLOYMENT])
    start_velero(supervisor, cluster)
    apply.apply_tree(kubectl, tree)
    kubectl.apply([TOKENS, *issued(tree)])
    apply.roll_out(kubectl, tree)
    member.start()
    member.put("vm/1", b"on")
    stack.enter_context(background(NodeAgent(cluster, volumes, supervisor.folder / "copies").work))
    kubectl(
        *("wait", "-n", names.VELERO_NAMESPACE, f"backupstoragelocations.velero.io/{names.BACKUP_LOCATION}"),
        *("--for=jsonpath={.status.phase}=Available", "--timeout=60s"),
    )
    return Site(
        supervisor=supervisor,
        cluster=cluster,
        tree=tree,
        repository=repository,
        member=member,
        volumes=volumes,
    )


def _fleet(folder: Path, store: str) -> tuple[Repository, RegionTree]:
    lab = Repository.copy(folder, published=False, only="example")
    near, far = (
        f"{{name: {bucket}, region: us-east-1, endpoint: '{store}'}}" for bucket in (BUCKET, FAR_BUCKET)
    )
    backup = f"{{enabled: true, bucket: {near}, crossRegion: {far}}}"
    settings = f"    backup: {backup}\n    drill: {{}}\n    dwcp:\n"
    lab.change("fleet/example.yaml", "    dwcp:\n", settings)
    lab.synth()
    (tree,) = read_regions(lab.root / "generated")
    return lab, tree


def _back_up(site: Site) -> None:
    velero(site.cluster, "backup", "create", "first", "--from-schedule", names.HOURLY_BACKUP, "--wait")
    status = site.cluster.kubectl.get("backups.velero.io/first", "-n", names.VELERO_NAMESPACE)["status"]
    if status["phase"] != "Completed" or status.get("hookStatus", {}).get("hooksAttempted") != 1:
        raise CheckError(f"{json.dumps(status)}\n{velero(site.cluster, 'backup', 'logs', 'first')[-3000:]}")
    copies = site.cluster.kubectl.items("podvolumebackups.velero.io", "-n", names.VELERO_NAMESPACE)
    if len(copies) != 1:
        raise CheckError(f"{len(copies)} volumes were copied, and only that of the snapshot should be")


def _try(site: Site) -> None:
    said = site.cluster.kubectl.shell(example("velero backup create try"))
    if len(re.findall(r"^try-\S+ +Completed", said, re.MULTILINE)) != 1:
        raise CheckError(said)


def _drill(site: Site) -> None:
    kubectl = site.cluster.kubectl
    folder = site.supervisor.folder / "drill-account"
    account = site.cluster.write_account(folder, names.DRILL, names.DRILL_NAMESPACE)
    command = [sys.executable, "-m", "dwcp_runtime.cli.runtime", "operator", "drill"]
    run([*command, "--server", site.cluster.server, "--account", account], cwd=CHECKOUT)
    kept = kubectl.get(f"configmap/{names.DRILL}", "-n", names.DRILL_NAMESPACE)
    result = parse(kept["data"])
    if result is None or not result.passed or not result.recovery_seconds or not result.loss_seconds:
        raise CheckError(f"it tells {kept['data']}")
    left = kubectl.items("pods", "-n", names.DRILL_NAMESPACE)
    left += kubectl.items("restores.velero.io", "-n", names.VELERO_NAMESPACE)
    if any("deletionTimestamp" not in each["metadata"] for each in left):
        raise CheckError(f"left behind: {[each['metadata']['name'] for each in left]}")


def _nothing_else(site: Site) -> None:
    order = {
        "apiVersion": "velero.io/v1",
        "kind": "Restore",
        "metadata": {"name": "elsewhere", "namespace": names.VELERO_NAMESPACE},
        "spec": {"backupName": "first", "includedNamespaces": [names.NAMESPACE]},
    }
    user = names.service_account_user(names.DRILL_NAMESPACE, names.DRILL)
    said = site.cluster.kubectl.refusal("create", f"--as={user}", "-f", "-", stdin=as_list([order]))
    if f"ValidatingAdmissionPolicy '{names.DRILL}'" not in said or "may only restore" not in said:
        raise CheckError(f"said: {said or 'nothing, it was accepted'}")


def _lose(site: Site) -> None:
    # A write after the backup is what is lost for good.
    site.member.put("vm/2", b"too late")
    site.member.lose()
    shutil.rmtree(site.volumes / names.NAMESPACE)
    site.cluster.kubectl("delete", "namespace", names.NAMESPACE, "--timeout=120s")


def _restore(site: Site) -> None:
    """Type what the plan says. Argo CD is not here, so its step is the apply that stands for it."""
    kubectl, file = site.cluster.kubectl, site.supervisor.folder / "restore.yaml"
    words = ("restore", "plan", site.tree.region, "--after", "namespace", "--output", str(file), "--json")
    planned = site.repository.novacron(*words)
    if planned.returncode != 0:
        raise CheckError(planned.stdout + planned.stderr)
    for step in json.loads(planned.stdout)["steps"]:
        command = step["command"]
        if command.startswith("kubectl delete namespace"):
            command += " --ignore-not-found"
        if command.startswith("argocd "):
            apply.apply_tree(kubectl, site.tree)
            kubectl.apply(issued(site.tree))
            apply.scale_consensus(kubectl, site.tree.consensus_members)
        else:
            kubectl.shell(command)
    tokens = until(
        "the Secret that people made",
        lambda: kubectl.find(f"secret/{names.API_TOKENS}", "-n", names.NAMESPACE),
        seconds=60,
    )
    if tokens["data"] != TOKENS["data"]:
        raise CheckError(f"the Secret came back as {tokens['data']}")
    apply.roll_out(kubectl, site.tree)


def _recover(site: Site) -> None:
    volume = site.volumes / names.RESTORE_NAMESPACE
    (snapshot,) = volume.glob("*.db")
    site.member.start()
    until(
        "the member waits", lambda: '"waiting"' in site.member.status(), seconds=60, seen=site.member.status
    )
    site.member.recover(snapshot, site.supervisor.folder / "plan.json")
    if (found := site.member.get("vm/1")) != b"on":
        raise CheckError(f"vm/1 is {found!r}")
    try:
        late = site.member.get("vm/2")
    except AssertionError:
        return
    raise CheckError(f"vm/2 was written after the backup, and is {late!r}")
