"""Apply a region's generated manifests to a real, empty cluster with `kubectl apply --server-side`."""

from __future__ import annotations

from collections.abc import Sequence

from charts_py.contract.names import API, CONSENSUS, DWCP, DWCP_STORE, NAMESPACE
from tests.harness.kubectl import CommandError, Kubectl, Object, condition
from tests.harness.region_tree import ManifestFile, RegionTree
from tests.harness.report import CheckError, check_equal
from tests.harness.wait import wait_until

WORKLOADS = (
    f"deployment/{API}",
    f"statefulset/{CONSENSUS}",
    f"statefulset/{DWCP_STORE}",
    f"daemonset/{DWCP}",
)

SIMULATED = {
    "Sync without Argo CD": "kubectl applies the waves, and forces conflicts where Argo CD would",
    "Consensus size without the operator": "the test scales the StatefulSet",
}


def apply_crds(kubectl: Kubectl, crds: Sequence[Object]) -> None:
    if crds:
        kubectl.apply(crds)
        wait_established(kubectl, crds)


def apply_tree(kubectl: Kubectl, tree: RegionTree) -> None:
    """Apply the manifests in sync wave order, as Argo CD does. Every object goes through admission control.

    A rejected object does not stop later waves, so that all rejections are reported together.
    """
    errors: list[str] = []
    for wave, files in tree.waves():
        try:
            kubectl.apply_files([file.path for file in files])
            wait_established(kubectl, [f.object for f in files if f.kind == "CustomResourceDefinition"])
        except CommandError as error:
            errors.append(f"wave {wave}: {error.stderr.strip()}")
    if errors:
        raise CheckError("\n".join(errors))


def create_addon_namespaces(kubectl: Kubectl, tree: RegionTree) -> list[str]:
    """Create the add-on namespaces that the manifests expect to exist, and return their names."""
    namespaces = tree.addon_namespaces()
    kubectl.apply(
        [{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": each}} for each in namespaces]
    )
    return namespaces


def wait_established(kubectl: Kubectl, crds: Sequence[Object]) -> None:
    if not crds:
        return
    names = [crd["metadata"]["name"] for crd in crds]

    def established() -> bool:
        # `kubectl wait` fails on a CRD that has no status yet.
        response = kubectl.get("crd", *names)
        return all(
            condition(each, "Established").get("status") == "True"
            for each in response.get("items", [response])
        )

    wait_until(f"{len(names)} CRDs are established", established, seconds=60, interval=1)


def scale_consensus(kubectl: Kubectl, replicas: int) -> None:
    """Scale the consensus StatefulSet as the operator would.

    The generated manifests do not set its replicas.
    """
    kubectl("scale", f"statefulset/{CONSENSUS}", f"--replicas={replicas}", "-n", NAMESPACE)


def wait_for_workload(kubectl: Kubectl, workload: str, namespace: str = NAMESPACE) -> None:
    """Wait for the pods of `kind/name`. `kubectl rollout status` rejects the `OnDelete` strategy of etcd."""
    if not workload.endswith(f"/{CONSENSUS}"):
        kubectl("rollout", "status", workload, "-n", namespace, "--timeout=180s")
        return

    def all_ready() -> bool:
        live = kubectl.get(workload, "-n", namespace)
        return bool(live["status"].get("readyReplicas", 0) == live["spec"]["replicas"])

    wait_until(f"the pods of {workload} are ready", all_ready, seconds=180, interval=1)


def roll_out(kubectl: Kubectl, tree: RegionTree) -> None:
    """Scale consensus, and wait until every workload has as many ready pods as the fleet specifies."""
    scale_consensus(kubectl, tree.consensus_members)
    # The HPA scales the API up to minReplicas. Until it does, a single pod counts as a finished rollout.
    wait_until(
        f"{API} scaled to {tree.api_replicas}",
        lambda: kubectl.get("deployment", API, "-n", NAMESPACE)["spec"]["replicas"] >= tree.api_replicas,
        seconds=60,
    )
    for workload in WORKLOADS:
        wait_for_workload(kubectl, workload)
    expected = {
        ("deployment", API): tree.api_replicas,
        ("statefulset", CONSENSUS): tree.consensus_members,
        ("statefulset", DWCP_STORE): 1,
        ("daemonset", DWCP): sum("taints" not in node["spec"] for node in kubectl.items("nodes")),
    }
    actual = {(kind, name): ready_replicas(kubectl, kind, name) for kind, name in expected}
    check_equal("pods ready", expected, actual)


def ready_replicas(kubectl: Kubectl, kind: str, name: str) -> int:
    status = kubectl.get(kind, name, "-n", NAMESPACE)["status"]
    return int(status.get("readyReplicas", status.get("numberReady", 0)))


def resource_versions(kubectl: Kubectl, files: Sequence[ManifestFile]) -> dict[str, str]:
    """Return the resourceVersion of each object, keyed by API version, kind, namespace and name."""
    text = kubectl(
        "get",
        *[arg for file in files for arg in ("-f", str(file.path))],
        "-o",
        r'jsonpath={range .items[*]}{.apiVersion} {.kind} {.metadata.namespace}/{.metadata.name}{"\t"}'
        r'{.metadata.resourceVersion}{"\n"}{end}',
    )
    return dict(line.split("\t") for line in text.splitlines())


def check_reapply_is_noop(kubectl: Kubectl, tree: RegionTree) -> None:
    """Apply the same manifests again, and check that no resourceVersion changes.

    Status updates by controllers also change a resourceVersion, so the check passes if any one of five
    attempts changes nothing.
    """
    changed: list[str] = []
    for _ in range(5):
        before = resource_versions(kubectl, tree.files)
        if len(before) != len(tree.files):
            raise CheckError(f"{len(tree.files)} files, but {len(before)} objects in the cluster")
        apply_tree(kubectl, tree)
        after = resource_versions(kubectl, tree.files)
        changed = sorted(name for name in before if before[name] != after.get(name))
        if not changed:
            return
    raise CheckError("reapplying changed these objects:\n" + "\n".join(changed))


def third_party_groups(trees: Sequence[RegionTree], kubectl: Kubectl) -> set[str]:
    """Return the API groups that the manifests use but that neither they nor the API server define."""
    served = {line.split("/")[0] for line in kubectl("api-versions").split() if "/" in line}
    defined = {f.object["spec"]["group"] for tree in trees for f in tree.of_kind("CustomResourceDefinition")}
    used = set().union(*(tree.groups() for tree in trees))
    return used - served - defined - {""}
