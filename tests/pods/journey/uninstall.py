"""Follow the uninstall guide. In between, compare the grown region with a new one."""

from __future__ import annotations

from typing import Final

from charts_py.contract import names
from tests.docs.guide_examples import example
from tests.docs.tutorial import FIRST_PAGE
from tests.harness import argo
from tests.harness.apply import apply_tree
from tests.harness.kubectl import Kubectl, is_ready
from tests.harness.region_tree import read_region
from tests.harness.report import CheckError, check_equal
from tests.harness.toolchain import find_toolchain
from tests.platform.platform import pod_problems, wait_for
from tests.pods.delivery import simulate_load_balancer
from tests.pods.journey import live_objects, provider
from tests.pods.journey.journey import ENVIRONMENT, Journey
from tests.pods.tutorial_lab import REGION

_OURS: Final = f"--selector=app.kubernetes.io/part-of={names.PRODUCT}"
_HUB_CRD: Final = "customresourcedefinition.apiextensions.k8s.io/rolloutrecords.novacron.io"
_ADD_ON_NAMESPACES: Final = ("cert-manager", names.MONITORING_NAMESPACE, names.VELERO_NAMESPACE)


def stop_syncing(journey: Journey) -> None:
    _wait_until_ready(journey.kubectl)
    journey.grown_objects = live_objects.read(journey.kubectl, journey.manifests())
    journey.user.run(example("delete applicationset"))

    layers = journey.kubectl("get", "applications", "-A", "-l", "novacron.io/part!=add-ons", "-o", "name")
    check_equal("the Applications of the layers", "", layers)
    remaining = live_objects.read(journey.kubectl, journey.manifests())
    check_equal("changed objects", "", live_objects.differences(journey.grown_objects, remaining))
    journey.data.check()


def delete_regions(journey: Journey) -> None:
    for region in journey.clusters:
        _delete_region(journey, region)


def _delete_region(journey: Journey, region: str) -> None:
    journey.user.run(f"CLUSTER={region} REGION={ENVIRONMENT}/{region}\n{example('delete -R -f')}")
    left = journey.clusters[region]("get", "namespaces,pods,crds", "-A", _OURS, "-o", "name")
    # The first region's cluster is also the hub, whose CRD stays until `clean_hub`.
    check_equal(f"objects in {region}", [_HUB_CRD] if region == REGION else [], left.split())


def compare_with_new_region(journey: Journey) -> None:
    """Start the final manifests in the emptied cluster, where the same controllers act on them."""
    kubectl = journey.kubectl
    provider.add_volumes(journey.lab.cluster, 4, "20Gi")
    journey.follow(FIRST_PAGE, "kubernetes.io/dockerconfigjson")
    # The directory also has the file of the token that the journey has revoked.
    tokens = [f"--from-file={journey.lab.directory}/keys/tokens/{user}" for user in ("ann", "bob")]
    kubectl("create", "secret", "generic", names.API_TOKENS, "-n", names.NAMESPACE, *tokens)
    apply_tree(kubectl, read_region(journey.manifests()))
    simulate_load_balancer(kubectl)
    _wait_until_ready(kubectl)
    provider.set_store_class(kubectl)

    new_objects = live_objects.read(kubectl, journey.manifests())
    if differences := live_objects.differences(journey.grown_objects, new_objects):
        raise CheckError(differences)

    # The long grace period of the API's pods would delay the deletion of their namespace by minutes.
    kubectl("delete", "deployment", names.API, "-n", names.NAMESPACE, "--cascade=foreground")
    _delete_region(journey, REGION)


def _wait_until_ready(kubectl: Kubectl) -> None:
    """Wait until the region is ready, and no etcd member runs an older pod template."""

    def ready() -> bool:
        region = kubectl.get("novacronregion", REGION, "-n", names.NAMESPACE)
        members = kubectl.get("statefulset", names.CONSENSUS, "-n", names.NAMESPACE)["status"]
        return is_ready(region) and members.get("updatedReplicas") == members.get("readyReplicas") == 3

    wait_for("the region is ready", ready, lambda: pod_problems(kubectl))


def delete_add_ons(journey: Journey) -> None:
    journey.user.run(example("argocd app delete"))
    for region, kubectl in journey.clusters.items():
        for namespace in _ADD_ON_NAMESPACES:
            left = kubectl("get", "deployments,statefulsets,daemonsets", "-n", namespace, "-o", "name")
            check_equal(f"workloads in the namespace {namespace} of {region}", "", left)


def clean_hub(journey: Journey) -> None:
    journey.user.run(example("delete appproject"))

    for region, kubectl in journey.clusters.items():
        kinds = kubectl("api-resources", "--verbs=list,delete", "-o", "name").split()
        kinds.remove("backups.velero.io")  # The guide says that backups remain.
        check_equal(f"objects in {region}", "", kubectl("get", ",".join(kinds), "-A", _OURS, "-o", "name"))
    settings = journey.kubectl.get("configmap", "argocd-cm", "-n", argo.NAMESPACE)["data"]
    check_equal(
        "the keys of argocd-cm", sorted(argo.standard_settings(find_toolchain().go)), sorted(settings)
    )
