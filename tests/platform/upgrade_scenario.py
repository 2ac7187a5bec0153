"""Upgrade PostgreSQL and its standby to the next major version, and restore the archives of both versions.

To stay short, the scenario has one node and applies only the generated objects of the databases.
"""

from __future__ import annotations

import hashlib
import json
from contextlib import ExitStack
from pathlib import Path
from typing import Any, Final

import yaml

from charts_py.contract import names
from charts_py.contract.region import Region
from charts_py.contract.version import VERSION
from charts_py.fleet.read import read_regions
from charts_py.resources import priority_classes
from charts_py.resources.postgresql import postgresql
from tests.harness.crds import CrdSet
from tests.harness.kubectl import CommandError, Kubectl, Object, as_list
from tests.harness.processes import Supervisor
from tests.harness.report import Report, check_contains, check_equal
from tests.platform import add_ons, cluster, database, guides, images
from tests.platform.fleet import ENVIRONMENT, REGION
from tests.platform.platform import TIMEOUT_SECONDS, pod_problems, wait_for
from tests.pods import local_cluster, network
from tests.pods.node import power_off

_GUIDE: Final = "upgrade-and-rollback"
_SOURCE, _STANDBY = names.NAMESPACE, "standby"
"""The namespaces of the two regions."""
_NODE_NUMBER: Final = 30
_CLUSTER: Final = f"cluster.postgresql.cnpg.io/{names.POSTGRESQL}"
_OLD: Final = {"image": images.OLD_POSTGRESQL}


def run_upgrade(run_name: str, crds: CrdSet, report: Report) -> None:
    report.simulated["Regions of the PostgreSQL upgrade"] = (
        "two namespaces with one instance, without Argo CD"
    )
    with Supervisor(keep=True) as supervisor, ExitStack() as stack:
        report.log(f"logs: {supervisor.directory / 'logs'}")
        previous = "one node runs CloudNativePG and the Barman Cloud plugin"
        lab = report.step_with_result(previous, lambda: _start(supervisor, run_name, crds, stack))
        if lab is None:
            return
        steps = {
            "PostgreSQL 17 has a base backup and a standby": lab.deploy,
            "an upgrade into the old archive is denied": lab.try_without_new_archive,
            "the upgrade keeps the rows, and takes a base backup in a new directory": lab.upgrade,
            "CloudNativePG refuses a downgrade": lab.try_downgrade,
            "the recreated standby restores the new archive": lab.replace_standby,
            "the old archive is intact, and restores every row of PostgreSQL 17": lab.roll_back,
        }
        for name, action in steps.items():
            report.step(name, action, needs=previous)
            previous = name


def _start(supervisor: Supervisor, run_name: str, crds: CrdSet, stack: ExitStack) -> _Lab:
    directory = supervisor.directory
    network.create_bridge()
    stack.callback(network.ip_batch, "link delete site")
    bucket = cluster.start_s3(supervisor) / cluster.BUCKETS[0]

    archives = [*images.write_add_on_images(directory), images.write_old_postgresql_image(directory)]
    plane, (node,) = local_cluster.start_nodes(
        supervisor, run_name, archives, enforce_policies=False, numbers=[_NODE_NUMBER]
    )
    stack.callback(power_off, supervisor, node, run_name)
    network.route_services(node.number)

    kubectl = plane.kubectl
    cluster.add_zones_and_volumes(kubectl, [node], directory / "local-volumes")
    add_ons.install(kubectl, crds.in_groups(add_ons.CRD_GROUPS - {"monitoring.coreos.com", "velero.io"}))

    keys = {"ACCESS_KEY_ID": cluster.S3_ACCESS_KEY, "ACCESS_SECRET_KEY": cluster.S3_SECRET_KEY}
    for namespace in (_SOURCE, _STANDBY):
        kubectl("create", "namespace", namespace)
        for name in (names.POSTGRESQL_ARCHIVE, names.POSTGRESQL_ORIGIN):
            metadata = {"name": name, "namespace": namespace}
            kubectl.apply([{"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": keys}])
    return _Lab(kubectl, directory, bucket)


def _new_settings() -> dict[str, Any]:
    return {**guides.settings(_GUIDE, "upgradedTo")["defaults"]["postgresql"], "image": images.POSTGRESQL}


class _Lab:
    def __init__(self, kubectl: Kubectl, directory: Path, bucket: Path) -> None:
        self.kubectl = kubectl
        self._fleet_file = directory / f"{ENVIRONMENT}.yaml"
        self._old_directory = bucket / "postgresql" / ENVIRONMENT / REGION / f"{names.POSTGRESQL}-0"
        self._old_files: dict[Path, str] = {}

    def deploy(self) -> None:
        self.kubectl.apply(priority_classes.manifests(self._region(_SOURCE, _OLD)))
        add_ons.apply_when_admitted(self.kubectl, self._objects(_SOURCE, _OLD))
        wait_for(
            "there is a base backup", lambda: bool(database.completed_backups(self.kubectl)), self._state
        )

        self._query(_SOURCE, "CREATE TABLE orders AS SELECT 1 AS id")
        self._run_guide("pg_switch_wal")
        self._sync(_STANDBY, _OLD)
        self._wait_for_data(_STANDBY, version=17, rows="1")

    def try_without_new_archive(self) -> None:
        check_contains("needs a new archive directory", self._denial(_SOURCE, {"image": images.POSTGRESQL}))

    def upgrade(self) -> None:
        self._query(_SOURCE, "INSERT INTO orders VALUES (2)")
        self._run_guide("pg_switch_wal")
        self._old_files = self._old_checksums()

        self._sync(_SOURCE, _new_settings())
        check_contains("a standby cannot be upgraded in place", self._denial(_STANDBY, _new_settings()))
        self._run_guide("serverRecoveryWindow")
        self._wait_for_data(_SOURCE, version=18, rows="1,2")
        self._wait_for_data(_STANDBY, version=17, rows="1,2")

    def try_downgrade(self) -> None:
        # NovaCron's own policy ignores a dry run, which is how Argo CD compares.
        check_contains("can't downgrade from major 18 to 17", self._denial(_SOURCE, _OLD, "--dry-run=server"))

    def replace_standby(self) -> None:
        self._query(_SOURCE, "INSERT INTO orders VALUES (3)")
        self._run_guide("pg_switch_wal")
        self._recreate(_STANDBY, _new_settings())
        self._wait_for_data(_STANDBY, version=18, rows="1,2,3")

    def roll_back(self) -> None:
        check_equal("the old archive has files", True, bool(self._old_files))
        check_equal(
            "changed or deleted files", set(), self._old_files.items() - self._old_checksums().items()
        )
        self._recreate(_SOURCE, {**_OLD, "rebuilds": 1})
        self._wait_for_data(_SOURCE, version=17, rows="1,2")

    def _region(self, namespace: str, settings: dict[str, Any]) -> Region:
        fleet = yaml.safe_load(Path(__file__).with_name("fleet.yaml").read_text())
        fleet["version"] = VERSION
        fleet["defaults"]["postgresql"].update(settings)
        backup = fleet["regions"][0]["backup"]
        fleet["regions"].append({"name": "eu-west-1", "backup": backup, "postgresql": {"replicaOf": REGION}})
        self._fleet_file.write_text(json.dumps(fleet))

        source, standby = read_regions(self._fleet_file)
        return source if namespace == _SOURCE else standby

    def _objects(self, namespace: str, settings: dict[str, Any]) -> list[Object]:
        """Return the generated objects of a database, moved to `namespace` and reduced to one instance."""
        generated = json.dumps(postgresql.manifests(self._region(namespace, settings)))
        objects = json.loads(generated.replace(f'"{names.NAMESPACE}"', f'"{namespace}"'))
        for manifest in objects:
            if manifest["kind"] == "Cluster":
                manifest["spec"]["instances"] = 1
                del manifest["spec"]["postgresql"]["synchronous"]
            elif manifest["kind"] == "ValidatingAdmissionPolicyBinding":
                manifest["metadata"]["name"] += f"-{namespace}"
        return [manifest for manifest in objects if manifest["kind"] != "Pooler"]

    def _sync(self, namespace: str, settings: dict[str, Any]) -> None:
        """Apply and prune. The schedule precedes the Cluster, which is the harder order for an upgrade."""
        objects = self._objects(namespace, settings)
        self.kubectl.apply(objects)
        (schedule,) = (each["metadata"]["name"] for each in objects if each["kind"] == "ScheduledBackup")
        self.kubectl(
            "delete", "scheduledbackups", "-n", namespace, f"--field-selector=metadata.name!={schedule}"
        )

    def _denial(self, namespace: str, settings: dict[str, Any], *options: str) -> str:
        objects = as_list(self._objects(namespace, settings))
        return self.kubectl.error_output("apply", "--server-side", *options, "-f", "-", stdin=objects)

    def _recreate(self, namespace: str, settings: dict[str, Any]) -> None:
        self.kubectl("delete", _CLUSTER, "-n", namespace)
        wait_for(
            "the volumes are deleted", lambda: not self.kubectl.items("pvc", "-n", namespace), self._state
        )
        self._sync(namespace, settings)

    def _run_guide(self, substring: str) -> None:
        self.kubectl.shell(f"PRIMARY=$CLUSTER\n{guides.command(_GUIDE, substring)}", seconds=TIMEOUT_SECONDS)

    def _query(self, namespace: str, sql: str) -> str:
        in_pod = ("exec", f"{names.POSTGRESQL}-1", "-n", namespace, "-c", "postgres", "--")
        return self.kubectl(*in_pod, "psql", postgresql.DATABASE, "-qAtc", sql).strip()

    def _wait_for_data(self, namespace: str, *, version: int, rows: str) -> None:
        major = "current_setting('server_version_num')::int / 10000"

        def data() -> str:
            try:
                return self._query(
                    namespace, f"SELECT {major}, string_agg(id::text, ',' ORDER BY id) FROM orders"
                )
            except CommandError as error:
                return str(error)

        wait_for(
            f"PostgreSQL {version} in {namespace} has the rows {rows}",
            lambda: data() == f"{version}|{rows}",
            lambda: f"{data()}\n{self._state()}",
        )

    def _old_checksums(self) -> dict[Path, str]:
        files = filter(Path.is_file, self._old_directory.rglob("*"))
        return {file: hashlib.sha256(file.read_bytes()).hexdigest() for file in files}

    def _state(self) -> str:
        return self.kubectl("get", "clusters,backups", "--all-namespaces") + pod_problems(self.kubectl)
