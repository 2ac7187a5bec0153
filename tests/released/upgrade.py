"""Upgrade a fleet repository of an earlier release with the current `novacron synth`."""

import json
import re
from dataclasses import dataclass

import yaml

from charts_py.contract.manifest import ObjectId
from charts_py.contract.supported_versions import OLDEST_VERSION
from charts_py.fleet.read import read_sources
from charts_py.fleet.version_rules import version_problems
from charts_py.resources import rbac
from charts_py.resources.mesh import client_identity
from tests.released.data import unpack
from tests.repository import Repository, git

ACCESS_KINDS = {
    "AppProject",
    "AuthorizationPolicy",
    "ClusterRole",
    "ClusterRoleBinding",
    "NetworkPolicy",
    "PeerAuthentication",
    "Role",
    "RoleBinding",
    "Service",
}
OPTIONAL = {
    "ConfigMap argocd/argocd-notifications-cm",
    "PrometheusRule.monitoring.coreos.com argocd/novacron-rollouts",
}
"""The objects in `argocd/install/optional/`, which only the user applies."""

FOR_GATES = "CustomResourceDefinition.apiextensions.k8s.io rolloutrecords.novacron.io"
"""The object that 4.0 installs on a hub after the admission policies."""

FOR_VOLUME_BACKUPS = (
    *("novacron-backup-claims", "novacron-backup-coverage", "novacron-volume-policy"),
    *("novacron-backup-excluded-files", "novacron-backup-excluded-snapshots", "novacron-backup-password"),
)
"""The names of the objects that 3.7 and 4.0 add to a region with backups."""

FOR_DATABASE_VOLUMES = ("StorageClass.storage.k8s.io novacron-postgresql",)
"""The object that 4.0 adds to a cloud region with PostgreSQL."""

FOR_REPLICA_REPAIR = ("novacron-postgresql-repair",)
"""The name of the admission policy that 4.0 adds to a region with PostgreSQL."""

FOR_ISSUER = ("novacron-issuer",)
"""The name of the admission policy that 4.0 adds to a region with a ClusterIssuer."""

FOR_SECRET_STORE = ("novacron-secret-store",)
"""The name of the admission policy that 4.0 adds to a region with `secrets`."""

FOR_PUBLIC_HOSTS = ("novacron-public-hosts", "novacron-public-hosts-api")
"""The admission policy and bindings that 4.0 adds to a region with a mesh and `dns.issuer` or `api.host`."""

FOR_SIDECARS = ("novacron-api-internal", "novacron-consensus-internal")
"""The names of the VirtualServices that 3.7 adds to a region with a mesh."""

FOR_NEW_IMAGES = ("novacron-access-rollout", "novacron-access-refresh")
"""The names of the on-call roles, which a region gets when its version is raised from 3.5 or older."""

RUNTIME_WORKLOADS = (
    *("novacron-api", "novacron-consensus", "novacron-consensus-backup"),
    *("novacron-dwcp-network", "novacron-dwcp-store", "novacron-operator"),
)

LISTED_BY_COVERAGE_CHECK = {
    *("namespaces", "persistentvolumeclaims", "persistentvolumes", "volumesnapshotclasses"),
    *("backups", "datauploads", "podvolumebackups", "schedules", "clusters"),
}
"""The upgrade notes announce that the operator and the restore test may list these resources."""


@dataclass(frozen=True)
class Upgrade:
    repository: Repository
    before: dict[str, bytes]
    after: dict[str, bytes]
    verdicts: list[dict]
    synth_output: str
    raises_version: bool
    """Whether the fleet's images were too old, so that `novacron release` had to replace them."""

    def follows_from_version(self, verdict):
        """Return whether the new images explain an effect: they restart the runtime, and add objects."""
        name = re.split("[ /]", verdict["object"])[-1]
        if verdict["effect"] == "created":
            is_expected = name in FOR_NEW_IMAGES or verdict["object"].startswith("EnvoyFilter")
        else:
            is_expected = name in RUNTIME_WORKLOADS and verdict["effect"] == "rolling restart"
        return self.raises_version and is_expected

    @property
    def effects(self):
        """The effects on all objects, except those that are added for Argo CD, volume backups or sidecars."""
        effects = set()
        for verdict in self.verdicts:
            if self.follows_from_version(verdict) or restricts_etcd(verdict):
                continue
            is_policy = re.search(r"AdmissionPolicy.*-argocd(\.\d+)?$", verdict["object"])
            is_for_argocd = is_policy or verdict["object"] in {*OPTIONAL, FOR_GATES}
            added = FOR_VOLUME_BACKUPS + FOR_DATABASE_VOLUMES + FOR_SECRET_STORE + FOR_SIDECARS
            added += FOR_PUBLIC_HOSTS + FOR_REPLICA_REPAIR + FOR_ISSUER
            is_expected = is_for_argocd or verdict["object"].endswith(added)
            if not (is_expected and verdict["effect"] == "created"):
                effects.add(verdict["effect"])
        return effects

    def dangers(self, identity):
        """Return the IDs of the dangers that `novacron diff` reports for an object."""
        rules = set()
        for verdict in self.verdicts:
            if verdict["object"] == str(identity):
                rules.update(risk["rule"] for risk in verdict["risks"] if risk["severity"] == "danger")
        return rules


def restricts_etcd(verdict):
    """Return whether an effect is that of the members' first access control list, which the diff reports."""
    if verdict["object"].endswith(f"/{client_identity.NAME}"):
        return verdict["effect"] == "created"
    is_reported = any(risk["rule"] == "traffic-denied" for risk in verdict["risks"])
    is_members = verdict["object"] == "StatefulSet.apps novacron/novacron-consensus"
    return is_members and is_reported and verdict["effect"] == "rolling restart"


def run_upgrade(archive, directory, *commands):
    """Raise an unsupported version, run the `novacron` commands, and synthesize."""
    repository = Repository(root=unpack(archive, directory))
    if (repository.root / ".git").is_dir():
        git(repository.root, "reset")  # the archive has the history, but no index
    else:
        git(repository.root, "init")
        git(repository.root, "add", ".")
        git(repository.root, "commit", "-m", "Synthesize with the earlier release")
    before = repository.generated_files()
    for file in (repository.root / "fleet").glob("*.yaml"):  # as the upgrade notes say
        file.write_text(re.sub(r"(?m)^ *rightsInMesh: .*\n|loadBalancer: withHost, ", "", file.read_text()))
    raises_version = bool(version_problems(read_sources(repository.root / "fleet")))
    for command in [("release", OLDEST_VERSION)] * raises_version + list(commands):
        result = repository.novacron(*command)
        assert result.returncode == 0, result.stdout + result.stderr
    synth = repository.novacron("synth")
    assert synth.returncode == 0, synth.stdout + synth.stderr
    diff = repository.novacron("diff", "HEAD", "--json")
    assert diff.returncode == 0, diff.stdout + diff.stderr
    verdicts = json.loads(diff.stdout)["verdicts"]
    output = synth.stdout + synth.stderr
    return Upgrade(repository, before, repository.generated_files(), verdicts, output, raises_version)


def objects(files):
    """Return the manifests by their file and identity."""
    manifests = {}
    for path, content in files.items():
        if path.endswith(".yaml"):
            for manifest in yaml.load_all(content, yaml.CSafeLoader):
                manifests[path, ObjectId.of(manifest)] = manifest
    return manifests


def is_for_coverage_check(old, new):
    """Return whether a role or a new binding gains only the announced read access."""
    accounts = ("novacron-operator", "novacron-drill")
    name = new["metadata"]["name"]
    if name not in (*accounts, "novacron-backup-coverage"):
        return False
    if "subjects" in new:
        are_ours = all(
            each["kind"] == "ServiceAccount" and each["name"] in accounts for each in new["subjects"]
        )
        return not old and are_ours and new["roleRef"]["name"] == name

    gained = [rule for rule in new.get("rules", ()) if rule not in old.get("rules", ())]
    for rule in gained:
        reads_scope = rule["verbs"] == ["get"] and rule.get("resourceNames") == ["novacron-backup-coverage"]
        if not reads_scope and (
            rule["verbs"] != ["list"] or set(rule["resources"]) - LISTED_BY_COVERAGE_CHECK
        ):
            return False
    return bool(gained)


def is_announced_for_operator(old, new):
    """Return whether the operator's role gains only the permissions that the upgrade notes announce."""
    instances = [f"novacron-postgresql-{serial}" for serial in range(1, 11)]
    announced = [
        rbac.rule("", ["nodes"], ["list", "watch"]),
        rbac.rule("postgresql.cnpg.io", ["clusters"], ["get"], "novacron-postgresql"),
        rbac.rule("", ["pods"], ["get", "patch"], *instances),
        rbac.rule("", ["pods/log"], ["get"], *instances),
    ]
    others = [each for each in new.get("rules", ()) if each not in announced]
    return new["metadata"]["name"] == "novacron-operator" and new.get("rules") != others == old.get("rules")


def without_announced_grants(project):
    """Remove the entries that let the core project sync the new objects, as the upgrade notes say."""
    spec = dict(project["spec"])
    cluster, namespaced = "clusterResourceWhitelist", "namespaceResourceWhitelist"
    added = FOR_VOLUME_BACKUPS + FOR_SECRET_STORE + FOR_PUBLIC_HOSTS + FOR_REPLICA_REPAIR + FOR_ISSUER
    spec[cluster] = [each for each in spec[cluster] if each.get("name") not in added]
    storage_class = {"group": "storage.k8s.io", "kind": "StorageClass", "name": "novacron-postgresql"}
    spec[cluster] = [each for each in spec[cluster] if each != storage_class]
    kinds = [
        {"group": "", "kind": "ConfigMap"},
        *({"group": "networking.istio.io", "kind": kind} for kind in ("VirtualService", "EnvoyFilter")),
    ]
    spec[namespaced] = [each for each in spec[namespaced] if each not in kinds]
    return project | {"spec": spec}


def assert_no_unreported_access(upgrade):
    before, after = objects(upgrade.before), objects(upgrade.after)
    assert {identity.kind for _, identity in before} >= ACCESS_KINDS
    (core,) = (key for key in before if (key[1].kind, key[1].name) == ("AppProject", "novacron-core"))
    before[core], after[core] = without_announced_grants(before[core]), without_announced_grants(after[core])

    for (path, identity), manifest in after.items():
        old = before.get((path, identity), {})
        if not old and identity.kind == "AuthorizationPolicy" and manifest["spec"].get("action") == "DENY":
            continue
        is_for_new_images = (
            upgrade.raises_version
            and identity.name in (*FOR_NEW_IMAGES, "novacron-operator")
            and manifest | {"metadata": None} != old | {"metadata": None}
        )
        if "Role" in identity.kind and (
            is_for_new_images
            or is_for_coverage_check(old, manifest)
            or is_announced_for_operator(old, manifest)
        ):
            verdicts = [each for each in upgrade.verdicts if each["object"] == str(identity)]
            assert "more-rights" in [risk["rule"] for each in verdicts for risk in each["risks"]], identity
        elif identity.kind in ACCESS_KINDS and manifest | {"metadata": None} != old | {"metadata": None}:
            assert upgrade.dangers(identity), f"{identity} changes, but the diff reports no danger"
        if json.dumps(manifest).count('"privileged"') > json.dumps(old).count('"privileged"'):
            assert "weaker-pod-security" in upgrade.dangers(identity), identity
