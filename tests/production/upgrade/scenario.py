"""Follow the upgrade notes while all clients keep working, and restore the backups of the earlier release."""

from __future__ import annotations

import json
import re
import uuid
from contextlib import ExitStack
from dataclasses import dataclass
from functools import partial
from typing import Final

import yaml

from charts_py.contract import names
from charts_py.contract.access.certificates import Identity
from charts_py.contract.version import VERSION
from charts_py.resources import issuer_policy
from tests.docs.doc_examples import examples
from tests.docs.guide_examples import example
from tests.harness.background import background
from tests.harness.kubectl import Kubectl, Object, as_list
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import cluster, database, guides, password_guide
from tests.platform.database import Client, Writes
from tests.platform.disaster import velero
from tests.platform.disaster.data import write_rows
from tests.platform.disaster.scenarios import run_until_failure
from tests.platform.fleet import ENVIRONMENT, REGION, TEAM_NAMESPACE
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.pods.network import BRIDGE_ADDRESS
from tests.production import verdicts
from tests.production.api_clients import IMAGE, IMAGES_ROUTE, STATUS_ROUTE
from tests.production.clients import Clients
from tests.production.deployment import api_clients
from tests.production.events import no_request_fails, only_the_store_pauses
from tests.production.upgrade import redis_operator, team
from tests.production.upgrade.fleet import SCRATCH, UPLOADS
from tests.production.upgrade.previous_release import terminal

_NOTES: Final = "docs/guides/upgrade-notes.md"
_CLUSTER: Final = f"{ENVIRONMENT}/{REGION}"
_OLD_BACKUP: Final = example("--after data").split()[-1]
_OWN_KEY, _FOREIGN_KEY = f"{TEAM_NAMESPACE}/settings", "billing/settings"

_ANNOUNCED: Final = {
    "traffic-denied": ["From now on, shop/web may write shop/"],
    "access-revoked": [
        "SCAN",
        "API tokens",
        "External Secrets",
        "Gateway or VirtualService",
        "security.issuer",
    ],
    "more-rights": ["list nodes, watch nodes", "get pods/log", "patch pods"],
    "backups-widened": ["start to reach the bucket: shop"],
    "backups-end": ["public password"],
    "commit-durability-changed": ["writes wait"],
    "image-not-pulled": ["nodes no longer pull"],
}
"""Everything that starts or stops being allowed, by the rule with which the diff must name it."""


@dataclass(frozen=True, kw_only=True)
class Backups:
    """What the earlier release's backups must bring back. `time` is after the last of the rows."""

    value: str
    rows: set[int]
    time: str


@dataclass(frozen=True, kw_only=True)
class Load:
    """The running clients. `pod` is the team's pod, which the upgrade must not restart."""

    clients: Clients
    pod: Client
    rows: Writes
    cached: Writes

    @property
    def cache(self) -> team.Cache:
        return team.Cache(kubectl=self.pod.kubectl, pod=self.pod.pod)


def run_upgrade(platform: Platform, report: Report) -> None:
    with ExitStack() as stack:
        stack.enter_context(background(partial(redis_operator.run, platform.kubectl)))
        load = report.step_with_result("all clients work", partial(_start_clients, platform, stack))
        if load is None:
            return
        backups = report.step_with_result("the region is backed up", partial(_back_up, platform, load))
        upgrade = {
            "synth requires archiveInRegion, and names etcd's unlisted client": partial(
                _edit_fleet, platform
            ),
            "the diff names all that starts or stops being allowed": partial(_review, platform),
            f"after the merge, the region runs {VERSION}": partial(_merge, platform),
        }
        if backups is None or not run_until_failure(report, upgrade):
            return
        report.step("no listed client failed", partial(_check_clients, platform, load, report))
        report.step("no data is lost", partial(_check_data, load, backups))
        report.step("the team has lost only the access that the diff named", partial(_check_limits, load))
        report.step("all clients ran to the end", stack.close)
    run_until_failure(
        report,
        {
            "the steps after the merge work": partial(_follow_last_steps, platform),
            "a new backup has the team's volume, but not the excluded one": partial(_check_backup, platform),
            "the archive moves on request": partial(_move_archive, platform),
            "the earlier release's backup and archive restore": partial(_restore, platform, backups),
        },
    )


def _start_clients(platform: Platform, stack: ExitStack) -> Load:
    pod = Client.connect(platform.kubectl)
    load = Load(
        clients=Clients(platform, stack, slowdown=5),
        pod=pod,
        rows=stack.enter_context(database.writing(pod, interval=1)),
        cached=stack.enter_context(database.writing(pod, team.CACHE_LOOP, interval=1)),
    )
    no_request_fails(load.clients.observe())
    check_contains("200", team.etcd_request(pod, "PUT", _FOREIGN_KEY, "not ours"))
    check_equal("SCAN is refused", False, "NOPERM" in load.cache.command("scan", "0"))
    return load


def _back_up(platform: Platform, load: Load) -> Backups:
    kubectl, value = platform.kubectl, uuid.uuid4().hex
    check_contains("200", team.etcd_request(load.pod, "PUT", _OWN_KEY, value))
    team.in_pod(load.pod, "sh", "-c", f"echo {value} | tee /{UPLOADS}/file /{SCRATCH}/file")
    velero.back_up(kubectl, _OLD_BACKUP)
    wait_for("the archive has a base backup", lambda: bool(database.completed_backups(kubectl)))
    backups = Backups(value=value, rows=load.pod.rows(), time=load.pod.restore_target())
    write_rows(kubectl)
    return backups


def _edit_fleet(platform: Platform) -> None:
    shell = terminal(platform)
    with platform.fleet.edit() as settings:
        settings["version"] = VERSION
    check_contains("postgresql.archiveInRegion", shell("! novacron synth"))
    with platform.fleet.edit_region() as region:
        region["postgresql"]["archiveInRegion"] = True
    findings = shell("! novacron synth")
    check_contains("consensus-client-unlisted", findings)
    (entry,) = re.findall(r"Add (\{.*\}) to consensus.rights", findings)
    with platform.fleet.edit_region() as region:
        region["consensus"]["rights"] = [yaml.safe_load(entry.replace("PREFIX", f"{TEAM_NAMESPACE}/"))]
    shell("novacron synth")


def _review(platform: Platform) -> None:
    shell = terminal(platform)
    diff = json.loads(shell("novacron diff --json 2>/dev/null"))
    risks = [risk for each in diff["verdicts"] if _CLUSTER in each["clusters"] for risk in each["risks"]]
    for rule, phrases in _ANNOUNCED.items():
        for phrase in phrases:
            check_contains(phrase, "\n".join(risk["consequence"] for risk in risks if risk["rule"] == rule))
    for waiver in diff["suggested_waivers"]:
        (file,) = (platform.fleet.root / name for name in waiver["files"])
        file.parent.mkdir(exist_ok=True)
        file.write_text(waiver["yaml"])
    shell("git add --all && novacron diff --fail-on danger")
    check_contains(names.BACKUP_PASSWORD_GUIDE, shell(f"! novacron doctor --cluster {_CLUSTER}"))


def _merge(platform: Platform) -> None:
    kubectl = platform.kubectl
    _wait_until_no_backup_runs(platform)
    revision = platform.fleet.push(f"Upgrade to {VERSION}")
    terminal(platform)("novacron connect --context $HUB")
    platform.wait_until_synced(revision)
    wait_for("Redis has restarted", lambda: redis_operator.is_rolled_out(kubectl))
    database.wait_until_healthy(kubectl)
    wait_for_pods(kubectl)
    check_equal("PostgreSQL's instances", 5, len(database.instances(kubectl)))
    pods = kubectl.items("pods", "--all-namespaces", "-l", "app.kubernetes.io/part-of=novacron")
    images = {container["image"] for pod in pods for container in pod["spec"]["containers"]}
    own = [image for image in images if re.search("/(api|consensus|dwcp-network|operator):", image)]
    check_equal("the versions of the images", {VERSION}, {image.rpartition(":")[2] for image in own})


def _wait_until_no_backup_runs(platform: Platform) -> None:
    def has_ended() -> bool:
        backups = platform.kubectl.items("backups.velero.io", "-n", names.VELERO_NAMESPACE)
        return all("completionTimestamp" in backup.get("status", {}) for backup in backups)

    wait_for("no backup is running", has_ended)


def _check_clients(platform: Platform, load: Load, report: Report) -> None:
    load.rows.wait_for_more()
    load.cached.wait_for_more()
    seen = load.clients.observe()
    failures = [request for request in seen.requests if request.failure]
    pauses = {
        "the API": seen.pause(STATUS_ROUTE),
        "the replica store": seen.pause(IMAGES_ROUTE),
        "etcd": seen.write_pause,
        "PostgreSQL": load.rows.longest_pause(),
        "Redis": load.cached.longest_pause(),
    }
    report.log(f"{len(seen.requests):,} requests, of which {len(failures)} failed")
    report.log(verdicts.describe_failures(failures, seen.period))
    report.log("longest pauses: " + ", ".join(f"{name} {pause:.1f} s" for name, pause in pauses.items()))
    load.clients.keys.check_history(platform.supervisor.directory)
    only_the_store_pauses(seen)


def _check_data(load: Load, backups: Backups) -> None:
    load.rows.check_none_lost(load.pod)
    load.cached.check_none_lost(load.cache)
    check_equal("the key", f"200 {backups.value}", team.etcd_request(load.pod, "GET", _OWN_KEY))
    for volume in (UPLOADS, SCRATCH):
        check_equal(f"the file in {volume}", backups.value, team.in_pod(load.pod, "cat", f"/{volume}/file"))


def _check_limits(load: Load) -> None:
    for method in ("GET", "DELETE"):
        check_contains("403", team.etcd_request(load.pod, method, _FOREIGN_KEY))
    check_contains("NOPERM", load.cache.command("scan", "0"))
    _check_issuer(load.pod.kubectl)


def _check_issuer(kubectl: Kubectl) -> None:
    def certificate(dns_name: str) -> Object:
        issuer = {"kind": "ClusterIssuer", "name": "novacron-ca"}
        return {
            "apiVersion": "cert-manager.io/v1",
            "kind": "Certificate",
            "metadata": {"name": "client", "namespace": TEAM_NAMESPACE},
            "spec": {"secretName": "client", "dnsNames": [dns_name], "issuerRef": issuer},
        }

    as_member = as_list([certificate(Identity(ENVIRONMENT, REGION, "consensus").name)])
    check_contains(issuer_policy.NAME_MESSAGE, kubectl.error_output("create", "-f", "-", stdin=as_member))
    kubectl.apply([certificate("shop.example.com")])
    kubectl("wait", "certificate/client", "-n", TEAM_NAMESPACE, "--for=condition=Ready", "--timeout=100s")


def _follow_last_steps(platform: Platform) -> None:
    """Replace Velero's password, and list the objects that the policies would deny."""
    shell = terminal(platform)
    shell(password_guide.GENERATE)
    shell(password_guide.STOP)
    # The other bucket has no backup of Velero yet.
    variables = password_guide.name_bucket(cluster.BUCKETS[0], f"http://{BRIDGE_ADDRESS}:{cluster.S3_PORT}")
    shell(f"{variables}\n{password_guide.COPY}\n{password_guide.DELETE}")
    shell(password_guide.SWITCH)
    manifests = platform.fleet.root / "fleet/manifests" / _CLUSTER
    password_guide.add_old_locations(platform.kubectl, manifests, cluster.BUCKETS[:1])
    revision = platform.merge("Keep the old backups")

    (list_denied_objects,) = examples(_NOTES, "replace --dry-run=server")
    shell(list_denied_objects)
    platform.wait_until_synced(revision)


def _move_archive(platform: Platform) -> None:
    with platform.fleet.edit_region() as region:
        region["postgresql"]["archiveInRegion"] = False
    platform.push("Move the archive")
    database.wait_until_healthy(platform.kubectl)
    terminal(platform)(guides.command("postgresql", "kind: Backup"))


def _check_backup(platform: Platform) -> None:
    velero.back_up(platform.kubectl, "upgraded")
    selector = "velero.io/backup-name=upgraded"
    uploads = platform.kubectl.items("podvolumebackups", "-n", names.VELERO_NAMESPACE, "-l", selector)
    volumes = [
        each["spec"]["volume"] for each in uploads if each["spec"]["pod"]["namespace"] == TEAM_NAMESPACE
    ]
    check_equal("the team's volumes in the backup", [UPLOADS], volumes)


def _restore(platform: Platform, backups: Backups) -> None:
    kubectl, api = platform.kubectl, api_clients(platform)
    pod = Client.connect(kubectl)
    pod.query("DELETE FROM orders")
    check_contains("200", team.etcd_request(pod, "PUT", _OWN_KEY, "corrupt"))
    api.call(f"DELETE /v1/images/{IMAGE}")

    with platform.fleet.edit_region() as region:
        region["backup"]["recovering"] = True
        region["postgresql"] |= {"rebuilds": 1, "restoreTo": backups.time, "archiveInRegion": True}
    platform.merge("Begin the recovery")
    check_contains("PostgreSQL was restored", terminal(platform)(example("--after data"), f"{REGION}\n"))
    with platform.fleet.edit_region() as region:
        del region["backup"]["recovering"]
    platform.push("End the recovery")

    pod = Client.connect(kubectl)
    check_equal("the missing rows", set(), backups.rows - pod.rows())
    check_equal("the key", f"200 {backups.value}", team.etcd_request(pod, "GET", _OWN_KEY))
    api.download_image()
