"""Doctor's probes against a real API server, admission webhook, Velero server and S3 server."""

import base64
import json
from functools import partial

import yaml

from charts_py.contract import names
from tests.e2e.clouds.lab import Fleet, failures
from tests.e2e.clouds.models import manifest
from tests.harness.control_plane import start_control_plane
from tests.harness.json_server import JsonServer
from tests.harness.report import check_contains, check_equal
from tests.recovery import velero

INJECTOR = "injector.example.com"
LOCATION = f"backup location {names.BACKUP_LOCATION}"
DOWNLOAD = f"download from {LOCATION}"


def run_probes(suite, report):
    with suite.supervisor.scope():
        # With this option, the API server looks for a webhook's endpoints instead of dialing its cluster IP.
        options = ["--enable-aggregator-routing=true"]
        cluster = start_control_plane(
            suite.supervisor, suite.etcd, "probes", controllers=False, options=options
        )
        cluster.kubectl("create", "serviceaccount", "default")
        fleet = Fleet(cluster, "none")
        report.step("doctor finds an unreachable webhook", partial(_check_webhooks, cluster, fleet))
        report.step("doctor finds another installer's object", partial(_check_owner, cluster, fleet))
        report.step(
            "doctor tests the buckets and a download",
            partial(_check_backups, suite.supervisor, cluster, fleet),
        )


def _check_webhooks(cluster, fleet):
    fleet.synth({"serviceMesh": {"enabled": True}})
    requests = []

    def allow(_, body):
        review = json.loads(body)
        requests.append(review["request"])
        return {**review, "response": {"uid": review["request"]["uid"], "allowed": True}}

    with JsonServer(allow, (cluster.certificate, cluster.key)) as server:
        authority = base64.b64encode(cluster.certificate.read_bytes()).decode()
        _register_injector(cluster, {"url": f"https://127.0.0.1:{server.port}/", "caBundle": authority})
        check_equal("webhooks", "1 tested", fleet.doctor()["admission webhooks"]["found"])
    check_equal("dry runs", [True], [each["dryRun"] for each in requests])
    check_equal("pods", [], cluster.kubectl.items("pods", "-A"))

    cluster.kubectl("create", "service", "clusterip", "istiod", "--tcp=443:15017")
    _register_injector(cluster, {"service": {"namespace": "default", "name": "istiod"}})
    check_contains("port 15017", failures(fleet.doctor())[f"webhook {INJECTOR}"]["advice"])


def _register_injector(cluster, client):
    webhook = {
        "name": INJECTOR,
        "admissionReviewVersions": ["v1"],
        "sideEffects": "None",
        "clientConfig": client,
        "objectSelector": {"matchLabels": {"sidecar.istio.io/inject": "true"}},
        "rules": [
            {"operations": ["CREATE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]}
        ],
    }
    kind = "MutatingWebhookConfiguration"
    cluster.kubectl.apply([manifest("admissionregistration.k8s.io/v1", kind, "injector", webhooks=[webhook])])


def _check_owner(cluster, fleet):
    metadata = {"annotations": {"meta.helm.sh/release-name": "platform"}}
    cluster.kubectl.apply(
        [manifest("scheduling.k8s.io/v1", "PriorityClass", names.PRIORITY_SERVING, metadata, value=1)]
    )
    (conflict,) = [row for name, row in failures(fleet.doctor()).items() if name.startswith("owner of")]
    check_equal("owner", "the Helm release platform", conflict["found"])

    fleet.synth(yaml.safe_load(conflict["advice"].split("`")[1]))
    check_equal("after the fix", "no conflicts", fleet.doctor()["other installers"]["found"])


def _check_backups(supervisor, cluster, fleet):
    kubectl, buckets = cluster.kubectl, supervisor.directory / "buckets"
    # This cluster runs no pods. The network probe gives up at once if its namespace exists.
    kubectl.apply([manifest("v1", "Namespace", name) for name in ("velero", "novacron-doctor")])
    bucket = {
        "name": velero.BUCKET,
        "region": "us-east-1",
        "endpoint": velero.start_s3_server(supervisor, buckets),
    }
    velero.set_password(kubectl, "our own")
    velero.start_velero(supervisor, cluster)
    tree = fleet.synth(
        {"backup": {"enabled": True, "bucket": bucket, "crossRegion": {**bucket, "name": "absent"}}}
    )

    rows = fleet.doctor("--probe")
    check_equal("before the sync", "Available", rows[LOCATION]["found"])
    check_contains("NoSuchBucket", failures(rows)[f"backup location {names.CROSS_REGION_LOCATION}"]["found"])
    check_equal("temporary locations", [], kubectl.items("backupstoragelocations", "-A"))

    kubectl.apply_files([each.path for each in tree.of_kind("BackupStorageLocation")])
    velero.wait_for(
        cluster, f"backupstoragelocation/{names.BACKUP_LOCATION}", "jsonpath={.status.phase}=Available"
    )
    velero.velero(
        cluster, "backup", "create", "first", "--include-namespaces=default", "--snapshot-move-data", "--wait"
    )
    check_equal("download", "read backup first", fleet.doctor("--probe")[DOWNLOAD]["found"])

    # Version 1.14.2 of the AWS plugin left this framing in the files on some S3-compatible services.
    (archive,) = buckets.rglob("first.tar.gz")
    archive.write_bytes(b"1f4\r\n" + archive.read_bytes())
    check_contains("not a gzip file", failures(fleet.doctor("--probe"))[DOWNLOAD]["found"])
