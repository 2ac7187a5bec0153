"""Released fleet files still generate the same manifests, and `synth` can update a released manifest tree."""

import re
import shutil
from fnmatch import fnmatch

import pytest

from charts_py.output.generator_version import VERSION_FILE
from tests.released.data import unpack
from tests.repository import ROOT, Repository, changed_paths

# Patterns of manifests that differ from the release on purpose, each with the reason why the change is safe
# for running clusters. Entirely new components need no entry.
_CONSENSUS_BACKUP = "backups contain one etcd snapshot, taken by a dedicated pod, instead of the PVCs"
_REQUESTS = "scaling by request rate is opt-in, because not every cluster serves that metric"
_REGION = f"{_REQUESTS}; its status also has more fields"
_OPERATOR = "the operator has only the permissions that it uses"
_ADD_ONS = "they are in the last sync wave, so that a missing add-on blocks nothing else"
_STORE = "one agent stores what a region receives, on a persistent volume"
CHANGED: dict[str, str] = {
    "generated/*/core/backup/Schedule.*": _CONSENSUS_BACKUP,
    "generated/*/ConfigMap_velero_novacron-volume-policy.yaml": "volumes without snapshots are backed up",
    "generated/*/BackupStorageLocation.*_novacron-of-*": "other regions' backups are read on demand",
    "generated/*/Deployment.*_novacron-api.yaml": "pods restart with their CPU count and auth",
    "generated/*/Service_*_novacron-dwcp-network.yaml": "draining agents keep their addresses",
    "generated/*/DaemonSet.*": "the scheduler reserves the agents' disk space",
    "generated/*/DestinationRule.*_novacron-dwcp-network.yaml": "a mesh speaks to agents as it can",
    "generated/*_novacron-consensus-backup.yaml": _CONSENSUS_BACKUP,
    "generated/*_novacron-backup-coverage.yaml": "the operator reads which volumes have a backup",
    "generated/*_novacron-dwcp-store.yaml": _STORE,
    "generated/*/NetworkPolicy.*_novacron-*.yaml": "the replica store and DNS caches are allowed",
    "generated/*/ResourceQuota_novacron_novacron-quota.yaml": "it has capacity for the new pod",
    "generated/*/PodMonitor.*_velero.yaml": "Velero's metrics are read",
    "generated/*/PodMonitor.*_novacron-gateway.yaml": "the gateway's responses are read",
    "generated/*/PrometheusRule.*_novacron.yaml": "it has alerts for backups, too",
    "generated/*/HorizontalPodAutoscaler.*": _REQUESTS,
    "generated/*/NovaCronRegion.*": _REQUESTS,
    "generated/*/CustomResourceDefinition.*_novacronregions.novacron.io.yaml": _REGION,
    "generated/*/*Role.*_novacron-operator.yaml": _OPERATOR,
    "generated/*/Role*_novacron-operator-away.yaml": "consensus reports when the operator is down",
    "generated/*/Deployment.*_novacron-operator.yaml": "its pods leave a lost node",
    "generated/*/Certificate.*": "keys that are reissued are excluded from backups",
    "generated/*/CustomResourceDefinition.*_novacronclusters.novacron.io.yaml": "its status has grown",
    "generated/*/CustomResourceDefinition.*_dwcpfederations.novacron.io.yaml": "it has topologies",
    "generated/*_novacron-consensus-volumes.yaml": "a volume that is to grow no longer stops a sync",
    "generated/*/Service_*_novacron-dwcp-gateway.yaml": "all connections of a transfer go to one agent",
    "generated/example/*/StatefulSet.*": "a single member gets its own node, as it must after scaling up",
    "generated/*/StatefulSet.*_novacron-consensus.yaml": "round-trip probes bypass the sidecars",
    "generated/*.istio.io_*": _ADD_ONS,
    "generated/*.velero.io_*": _ADD_ONS,
    "generated/*.snapshot.storage.k8s.io_*": _ADD_ONS,
    "generated/*.autoscaling.k8s.io_*": _ADD_ONS,
    "generated/*_novacron-consensus-scale.yaml": "its refusal names the object that the operator reads",
    "generated/*_novacron-backup-claims.yaml": "Velero no longer binds and deletes an Available volume",
    "generated/*/PriorityClass.*": "only the description changed, which is mutable",
    "generated/*/Namespace_*": "Argo CD prunes everything else before it waits for a confirmation",
    "argocd/*": "syncs are retried indefinitely, and NovaCron's kinds have health checks",
    "generated/*/.novacron-index": "it no longer lists the files",
}


@pytest.fixture
def repository(tmp_path):
    root = unpack("tree", tmp_path)
    shutil.copytree(ROOT / "schemas", root / "schemas")
    (root / ".novacron").mkdir()
    (root / ".novacron/bin").symlink_to(ROOT / ".novacron/bin")
    return Repository(root=root)


def normalized(files):
    """Return the files without their header line and without sync waves.

    There are fewer waves now, so that a merged change reaches the pods sooner.
    """
    ignored = rb"^# Made by novacron.*|\n *argocd\.argoproj\.io/sync-wave:.*"
    return {path: re.sub(ignored, b"", text) for path, text in files.items()}


def component(path):
    """Return the path segments of a manifest's component directory."""
    return path.split("/")[:5]


@pytest.mark.slow
def test_released_fleet_files_generate_the_released_manifests(repository):
    before = normalized(repository.generated_files())
    result = repository.novacron("synth")
    assert result.returncode == 0, result.stdout + result.stderr
    known_components = [component(path) for path in before]
    # The files of an entirely new component do not change existing objects.
    changed = {
        path
        for path in changed_paths(before, normalized(repository.generated_files()))
        if component(path) in known_components
    }
    unexplained = {path for path in changed if not any(fnmatch(path, each) for each in CHANGED)}
    assert unexplained == set(), "revert the change, or explain in CHANGED why it is safe"
    assert {each for each in CHANGED if not any(fnmatch(path, each) for path in changed)} == set(), (
        "remove these unused entries from CHANGED"
    )


@pytest.mark.slow
def test_synth_prunes_files_in_a_released_index_and_keeps_foreign_files(repository):
    (index,) = (repository.root / "generated/staging").glob("*/.novacron-index")
    foreign = index.parent / "core/mine.yaml"
    foreign.write_text("mine\n")
    for name in ("production", "staging"):
        (repository.root / f"fleet/{name}.yaml").unlink()
    assert repository.novacron("synth", "--check").returncode == 1
    result = repository.novacron("synth")
    assert result.returncode == 0, result.stdout + result.stderr
    remaining = repository.generated_files().keys() - {VERSION_FILE}
    assert {path.split("/")[1] for path in remaining if path.startswith("generated/")} == {
        "example",
        "staging",
    }
    assert [path for path in remaining if path.startswith("generated/staging/")] == [
        foreign.relative_to(repository.root).as_posix()
    ]
