"""A cluster gets its region by one object that is applied by hand: real pods, and neither Git nor Argo CD."""

from __future__ import annotations

from charts_py.contract import labels, names
from charts_py.contract.version import VERSION
from tests.e2e.delivery_clusters import installed
from tests.e2e.kubectl import Object, condition
from tests.harness.report import CheckError, Report
from tests.harness.wait import until
from tests.pods import images
from tests.pods.delivery import what_is_wrong
from tests.pods.local_cluster import Site, volume

PLATFORM, REGION = "small", "local"
NEWER = "3.1.1"
SECONDS = 600
VOLUMES = 5
"""As a provisioner would make them for claims of the default size."""

NOVACRON = ("-n", names.NAMESPACE)


def run_without_git(site: Site, report: Report) -> None:
    up = "a NovaCronCluster that is applied by hand becomes Ready: every pod runs, and the API is well"
    report.step(up, lambda: _begin(site))
    report.step("its new version replaces all pods of the region", lambda: _upgrade(site), needs=up)
    report.step("its deletion takes everything but volume claims", lambda: _end(site), needs=up)


def _begin(site: Site) -> None:
    kubectl = site.kubectl
    kubectl.apply([volume(site.supervisor.folder / "large", each, "20Gi") for each in range(VOLUMES)])
    for part in ("definitions", "deployment"):
        kubectl("apply", "-f", "-", stdin=installed(part))
    # The page's own commands.
    config = kubectl("config", "view", "--raw", "--minify", "--flatten")
    where = (REGION, "-n", names.SYSTEM_NAMESPACE)
    kubectl("create", "secret", "generic", *where, "--from-file=kubeconfig=/dev/stdin", stdin=config)
    kubectl("label", "secret", *where, f"{labels.REGION}={REGION}")
    _apply(site, VERSION)
    _until_ready(site, VERSION)
    kubectl("exec", "deploy/novacron-api", *NOVACRON, "--", "/health-check.sh")


def _apply(site: Site, version: str) -> None:
    spec = {
        "version": version,
        "regions": [
            {"name": REGION, "replicas": 1, "resources": {"requests": {"cpu": "50m", "memory": "128Mi"}}}
        ],
        "dwcp": {"acp": {"nodes": 1}},
    }
    metadata = {"name": PLATFORM, "namespace": names.NAMESPACE}
    site.kubectl.apply(
        [{"apiVersion": names.API_VERSION, "kind": "NovaCronCluster", "metadata": metadata, "spec": spec}]
    )


def _until_ready(site: Site, version: str) -> None:
    """Ready speaks of the newest spec, and so do the pods."""

    def status() -> Object:
        found: Object = site.kubectl.get("novacroncluster", PLATFORM, *NOVACRON)
        ready = condition(found, "Ready")
        return {**ready, "is_new": ready.get("observedGeneration") == found["metadata"]["generation"]}

    def holds() -> bool:
        now = status()
        return now["is_new"] and now["status"] == "True"

    until(
        f"the platform ready with {version}", holds, seconds=SECONDS, seen=lambda: str(status()), interval=1
    )
    until("only such pods", lambda: not _wrong(site, version), seconds=60, seen=lambda: _wrong(site, version))


def _wrong(site: Site, version: str) -> str:
    """What is wrong with the region's pods. An old one of the API may still end what it was asked."""
    pods = site.kubectl.items("pods", *NOVACRON)
    old = [
        f"{pod['metadata']['name']} is old"
        for pod in pods
        if not pod["spec"]["containers"][0]["image"].endswith(f":{version}")
    ]
    return "; ".join([*old, *filter(None, map(what_is_wrong, pods))]) if pods else "there are none"


def _upgrade(site: Site) -> None:
    images.tag(site.nodes, VERSION, NEWER)
    _apply(site, NEWER)
    _until_ready(site, NEWER)


def _end(site: Site) -> None:
    site.kubectl("delete", "novacroncluster", PLATFORM, *NOVACRON, f"--timeout={SECONDS}s", seconds=SECONDS)
    until(
        "no pods",
        lambda: not site.kubectl.items("pods", *NOVACRON),
        seconds=SECONDS,
        seen=lambda: str([pod["metadata"]["name"] for pod in site.kubectl.items("pods", *NOVACRON)]),
        interval=1,
    )
    if not site.kubectl.items("pvc", *NOVACRON):
        raise CheckError("the volume claims have gone, too")
