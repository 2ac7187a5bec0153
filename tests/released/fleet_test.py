"""Released fleet files give the tree that they gave, and a tree that was published then is kept up now."""

import re
import shutil
from fnmatch import fnmatch

import pytest

from charts_py.tree.generator_version import VERSION_FILE
from tests.released.data import unpack
from tests.repository import ROOT, Repository, changed_paths

# Patterns of manifests that are made otherwise on purpose, each with the reason why clusters take it well.
# Components that are wholly new need none.
_CONSENSUS_BACKUP = (
    "backups keep one snapshot of the consensus group, taken by a pod of its own, and no claims"
)
_REQUESTS = "it scales by requests only where the fleet says so: elsewhere nobody serves that metric"
_REGION = f"{_REQUESTS}; and its status tells more"
_OPERATOR = "the operator may do what it does, and no more"
_ADD_ONS = "they come last and in one wave, so that a missing add-on holds up nothing else"
_STORE = "what a region receives is kept by one agent, on a volume that outlives pods"
CHANGED: dict[str, str] = {
    "generated/*/core/backup/Schedule.*": _CONSENSUS_BACKUP,
    "generated/*/BackupStorageLocation.*_novacron-of-*": "others' backups are read only for a restore",
    "generated/*/Deployment.*_novacron-api.yaml": "pods roll, and learn their cores and who may ask",
    "generated/*/Service_*_novacron-dwcp-network.yaml": "agents that drain have addresses, too",
    "generated/*/DaemonSet.*": "the scheduler sets the agents' disk aside",
    "generated/*/DestinationRule.*_novacron-dwcp-network.yaml": "a mesh speaks to agents as it can",
    "generated/*_novacron-consensus-backup.yaml": _CONSENSUS_BACKUP,
    "generated/*_novacron-dwcp-store.yaml": _STORE,
    "generated/*/NetworkPolicy.*_novacron-*.yaml": "the store and DNS caches are reached",
    "generated/*/ResourceQuota_novacron_novacron-quota.yaml": "it has room for that pod",
    "generated/*/PodMonitor.*_velero.yaml": "Velero's metrics are read",
    "generated/*/PrometheusRule.*_novacron.yaml": "it has alerts for backups, too",
    "generated/*/HorizontalPodAutoscaler.*": _REQUESTS,
    "generated/*/NovaCronRegion.*": _REQUESTS,
    "generated/*/CustomResourceDefinition.*_novacronregions.novacron.io.yaml": _REGION,
    "generated/*/*Role.*_novacron-operator.yaml": _OPERATOR,
    "generated/*/Role*_novacron-operator-away.yaml": "consensus tells that no operator looks at the region",
    "generated/*/Deployment.*_novacron-operator.yaml": "its pods leave a lost node",
    "generated/*/Certificate.*": "keys that come anew stay out of backups",
    "generated/*/CustomResourceDefinition.*_novacronclusters.novacron.io.yaml": "its status tells more",
    "generated/*/CustomResourceDefinition.*_dwcpfederations.novacron.io.yaml": "it has topologies",
    "generated/*_novacron-consensus-volumes.yaml": "a volume that is to grow no longer stops a sync",
    "generated/*/Service_*_novacron-dwcp-gateway.yaml": "all connections of a transfer go to one agent",
    "generated/example/*/StatefulSet.*": "a lone member has a node of its own, as it will need among others",
    "generated/*/StatefulSet.*_novacron-consensus.yaml": "round trips are measured past the sidecars",
    "generated/*.istio.io_*": _ADD_ONS,
    "generated/*.velero.io_*": _ADD_ONS,
    "generated/*.snapshot.storage.k8s.io_*": _ADD_ONS,
    "generated/*.autoscaling.k8s.io_*": _ADD_ONS,
    "generated/*_novacron-consensus-scale.yaml": "its refusal names the object that the operator reads",
    "generated/*/PriorityClass.*": "only the description changed, which is mutable",
    "argocd/*": "syncs are tried again without an end, and our own kinds have health checks",
    "generated/*/.novacron-index": "it lists the files",
}


@pytest.fixture
def repository(tmp_path):
    root = unpack("tree", tmp_path)
    shutil.copytree(ROOT / "schemas", root / "schemas")
    (root / ".novacron").mkdir()
    (root / ".novacron/bin").symlink_to(ROOT / ".novacron/bin")
    return Repository(root=root)


def normalized(files):
    """The files without the line that says who made them, and without their sync waves: those are fewer now,
    so that a merge reaches pods sooner."""
    ignored = rb"^# Made by novacron.*|\n *argocd\.argoproj\.io/sync-wave:.*"
    return {path: re.sub(ignored, b"", text) for path, text in files.items()}


def component(path):
    """The folder of the component that a manifest is of."""
    return path.split("/")[:5]


@pytest.mark.slow
def test_released_fleet_files_generate_the_released_manifests(repository):
    before = normalized(repository.generated_files())
    result = repository.novacron("synth")
    assert result.returncode == 0, result.stdout + result.stderr
    known_components = [component(path) for path in before]
    # What a component that is wholly new brings changes nothing that was there.
    changed = {
        path
        for path in changed_paths(before, normalized(repository.generated_files()))
        if component(path) in known_components
    }
    unexplained = {path for path in changed if not any(fnmatch(path, each) for each in CHANGED)}
    assert unexplained == set(), "take the change back, or say in CHANGED why clusters take it well"
    assert {each for each in CHANGED if not any(fnmatch(path, each) for path in changed)} == set(), (
        "for nothing"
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
