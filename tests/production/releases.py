"""Release new versions through Git with each of the API's strategies."""

from __future__ import annotations

from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.access import ports
from charts_py.contract.version import VERSION
from tests.harness.kubectl import Object
from tests.harness.report import CheckError, check_equal
from tests.platform import guides
from tests.platform.monitoring_scenario import PROMETHEUS
from tests.platform.platform import Platform, wait_for, wait_for_pods
from tests.pods import images
from tests.pods.delivery import NAMESPACES
from tests.production.clients import Clients
from tests.production.members import routine_update
from tests.production.pods import pod_uids

SIMULATED: Final = {"New versions": f"the images of {VERSION} with new tags"}

_API: Final = (names.API, "-n", names.NAMESPACE)


def canary(platform: Platform, _: Clients) -> None:
    """Release all images, so that etcd and the replica store restart while the canary is analyzed."""
    use_strategy(platform, "canary")
    earlier_runs = _analysis_runs(platform)
    wait_for_release(platform, merge_release(platform))
    _check_analysis(platform, earlier_runs, "Successful")


def bad_canary(platform: Platform, _: Clients) -> None:
    """Release pods that are Ready but fail every request, because the gateway bypasses their sidecar."""
    use_strategy(platform, "canary")
    stable_pods, earlier_runs = pod_uids(platform, names.API), _analysis_runs(platform)
    bypassed = f"{ports.API_HTTP.number},{ports.API_METRICS.number}"
    metadata = {"annotations": {"traffic.sidecar.istio.io/excludeInboundPorts": bypassed}}
    with platform.fleet.edit_region() as region:
        region["patches"][f"Deployment/{names.API}"] = {"spec": {"template": {"metadata": metadata}}}
    change = platform.merge("Exclude the API's port from the mesh")
    _check_analysis(platform, earlier_runs, "Failed")
    # The canary is withdrawn before its errors fill the five minutes of the alert's window.
    (alert,) = (rule for rule in PROMETHEUS.rules() if rule["name"] == "NovaCronGatewayErrorRate")
    alerting = PROMETHEUS.query(alert["query"].replace("[5m]", "[2m]"))
    check_equal("the results of the gateway alert's query", 1, len(alerting))
    wait_for("only the stable pods remain", lambda: pod_uids(platform, names.API) == stable_pods)
    platform.wait_until_synced(platform.fleet.revert(change))
    check_equal("the API's pods after the revert", stable_pods, pod_uids(platform, names.API))


def blue_green(platform: Platform, _: Clients) -> None:
    use_strategy(platform, "blueGreen")
    old_pods, earlier_runs = pod_uids(platform, names.API), _analysis_runs(platform)
    change = merge_api_change(platform)
    platform.wait_until_synced(change)
    _check_analysis(platform, earlier_runs, "Successful")
    wait_for("the old pods are gone", lambda: old_pods.isdisjoint(pod_uids(platform, names.API)))
    _revert_without_analysis(platform, change)


def _revert_without_analysis(platform: Platform, change: str) -> None:
    """Revert a release and promote the revert, as the guide describes it for an incident."""
    old_pods, earlier_runs = pod_uids(platform, names.API), _analysis_runs(platform)
    reverted_hash = _current_hash(platform)
    revision = platform.fleet.revert(change)
    wait_for("the Rollout has the revert", lambda: _current_hash(platform) != reverted_hash)
    platform.kubectl.shell(guides.command("canary-releases", '{"promoteFull":true}'))
    platform.wait_until_synced(revision)
    check_equal("the analyses of the revert", set(), _analysis_runs(platform).keys() - earlier_runs.keys())
    wait_for("the reverted pods are gone", lambda: old_pods.isdisjoint(pod_uids(platform, names.API)))


def _current_hash(platform: Platform) -> str:
    return platform.kubectl("get", "rollout", *_API, "-o=jsonpath={.status.currentPodHash}")


def rolling(platform: Platform, _: Clients) -> None:
    use_strategy(platform, "rolling")
    with routine_update(platform):
        wait_for_release(platform, merge_release(platform))


def merge_api_change(platform: Platform) -> str:
    """Merge a new pod template for the API alone, and return the commit."""
    with platform.fleet.edit_region() as region:
        region["pods"] = {"api": {"env": {"RELEASE": platform.fleet.head()}}}
    return platform.merge("Change the API's environment")


def merge_release(platform: Platform) -> str:
    """Merge the next patch version of all images, and return it."""
    with platform.fleet.edit() as settings:
        minor_version, _, patch = settings["version"].rpartition(".")
        version = settings["version"] = f"{minor_version}.{int(patch) + 1}"
    images.tag(platform.nodes, VERSION, version)
    platform.merge(f"Release {version}")
    return version


def wait_for_release(platform: Platform, version: str) -> None:
    platform.wait_until_synced(platform.fleet.head())
    outdated = partial(_outdated_pods, platform, version)
    # Later regions start as soon as this one is Healthy.
    if members := [name for name in outdated() if name.startswith(names.CONSENSUS)]:
        raise CheckError(f"Argo CD calls the region Healthy, but {members} do not run {version}")
    wait_for(f"every pod runs {version}", lambda: not outdated(), outdated)
    wait_for_pods(platform.kubectl)


def _outdated_pods(platform: Platform, version: str) -> list[str]:
    outdated = []
    for namespace in NAMESPACES:
        for pod in platform.kubectl.items("pods", "-n", namespace):
            if not pod["spec"]["containers"][0]["image"].endswith(f":{version}"):
                outdated.append(pod["metadata"]["name"])
    return outdated


def use_strategy(platform: Platform, strategy: str) -> None:
    """Change the strategy as the guide describes it."""
    with platform.fleet.edit_region() as region:
        previous, region["api"]["strategy"] = region["api"]["strategy"], strategy
    if strategy == previous:
        return
    revision = platform.merge(f"Use the {strategy} strategy")
    if strategy == "rolling":
        target = (
            "get",
            "hpa",
            names.API_HPA,
            "-n",
            names.NAMESPACE,
            "-o=jsonpath={.spec.scaleTargetRef.kind}",
        )
        wait_for("the autoscaler targets the Deployment", lambda: platform.kubectl(*target) == "Deployment")
        platform.kubectl.shell(guides.command("canary-releases", "--cascade=orphan"))
    platform.wait_until_synced(revision)
    if previous == "canary" and strategy == "blueGreen":
        platform.kubectl.shell(guides.command("canary-releases", '{"weights":null}'))


def _analysis_runs(platform: Platform) -> dict[str, Object]:
    runs = platform.kubectl.items("analysisruns", "-n", names.NAMESPACE)
    return {run["metadata"]["uid"]: run.get("status", {}) for run in runs}


def _check_analysis(platform: Platform, earlier_runs: dict[str, Object], phase: str) -> None:
    def result() -> Object | None:
        for uid, status in _analysis_runs(platform).items():
            if uid not in earlier_runs and "completedAt" in status:
                return status
        return None

    status = wait_for(
        "a new analysis has finished", result, partial(platform.kubectl, "describe", "rollout", *_API)
    )
    check_equal(f"the result of the analysis {status}", phase, status["phase"])
