"""Follow the tutorial's second page."""

from __future__ import annotations

import json
import shlex
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.contract.processes.commands import TLS_MOUNT
from tests.docs.tutorial import CHECKLIST, SECOND_PAGE, block_with
from tests.harness.apply import apply_crds
from tests.harness.kubectl import Kubectl, Object
from tests.harness.region_tree import read_region
from tests.harness.report import check_contains, check_equal
from tests.platform.monitoring_metrics import Prometheus, target_problems
from tests.platform.platform import wait_for
from tests.pods import images
from tests.pods.delivery import simulate_load_balancer
from tests.pods.journey import chart_mirror, provider
from tests.pods.journey.journey import SECOND_REGION, Journey
from tests.pods.tutorial_lab import REGION
from tests.repository import write_program

_PROMETHEUS: Final = Prometheus(f"http://{names.PROMETHEUS_SERVICE}.{names.MONITORING_NAMESPACE}:9090")


def enable_monitoring(journey: Journey) -> None:
    cluster = journey.lab.cluster
    with images.loading(cluster.nodes, chart_mirror.write_images(journey.lab.directory)):
        provider.add_prometheus_volumes(cluster)
    journey.configure({"argocd": {"soak": "1s"}, **journey.mirror.fleet_settings("prometheus")})

    journey.follow(SECOND_PAGE, "dashboards: {}")
    journey.publish_chart("kube-prometheus-stack")
    journey.accept_risks()
    journey.merge()
    journey.wait_for_rollout()

    problems = partial(target_problems, _PROMETHEUS, journey.kubectl, names.MONITORING_NAMESPACE)
    wait_for("Prometheus scrapes every pod", lambda: not problems(), problems)


def enable_backups(journey: Journey) -> None:
    lab = journey.lab
    journey.follow(SECOND_PAGE, "drill: {}")
    journey.configure({"regions": [{"name": REGION, "backup": provider.bucket_endpoints()}]})
    backup = journey.first_region()["backup"]
    provider.start_buckets(lab.cluster.supervisor, backup, lab.directory / "keys/buckets")
    apply_crds(journey.kubectl, lab.crds.in_groups({provider.SNAPSHOT_GROUP}))

    journey.follow(SECOND_PAGE, f"{REGION} create namespace velero")
    journey.configure(journey.mirror.fleet_settings("velero"))
    journey.publish_chart("velero")
    journey.accept_risks()
    journey.merge()
    journey.wait_for_rollout()


def back_up_and_restore(journey: Journey) -> None:
    provider.set_store_class(journey.kubectl)
    journey.follow(SECOND_PAGE, "registry -n novacron-drill")
    journey.follow(SECOND_PAGE, "backup create")


def switch_ca(journey: Journey) -> None:
    journey.follow(SECOND_PAGE, "openssl")
    journey.follow(SECOND_PAGE, "certificates: cert-manager")
    journey.configure(journey.mirror.fleet_settings("certManager"))
    journey.publish_chart("cert-manager")
    journey.accept_risks()
    journey.merge()
    journey.follow(SECOND_PAGE, f"{REGION} create secret tls")
    journey.follow(SECOND_PAGE, "delete secret")

    ca = (journey.lab.directory / "keys/ca.crt").read_text()
    apps = ",".join((names.API, names.CONSENSUS, names.DWCP, names.DWCP_STORE))
    for pod in journey.kubectl.items("pods", "-n", names.NAMESPACE, "-l", f"app in ({apps})"):
        name = pod["metadata"]["name"]
        if "deletionTimestamp" not in pod["metadata"]:
            wait_for(f"{name} has the CA", partial(_has_ca, journey.kubectl, name, ca))
    journey.lab.call_api()


def _has_ca(kubectl: Kubectl, pod: str, ca: str) -> bool:
    return ca in kubectl("exec", "-n", names.NAMESPACE, pod, "--", "cat", f"{TLS_MOUNT}/ca.crt")


def add_region(journey: Journey) -> None:
    _start_second_cluster(journey)
    journey.follow(SECOND_PAGE, "argocd cluster add")
    journey.follow(SECOND_PAGE, "for namespace in")

    from_init = journey.first_region()
    for key in ("cluster", "context", "backup"):
        from_init.pop(key, None)
    journey.configure({"regions": [{**from_init, "name": SECOND_REGION}]})
    journey.follow(SECOND_PAGE, "dwcpEndpoint")
    journey.merge()

    simulate_load_balancer(journey.kubectl)
    provider.simulate_prometheus(journey.clusters[SECOND_REGION])
    journey.follow(SECOND_PAGE, f"{SECOND_REGION} create secret tls")

    members = journey.clusters[SECOND_REGION].get("statefulset", names.CONSENSUS, "-n", names.NAMESPACE)
    check_equal("the second region has ready etcd pods", True, members["status"]["readyReplicas"] > 0)
    first, second = (
        journey.clusters[name].get("secret", names.API_TOKENS, "-n", names.NAMESPACE)["data"]
        for name in (REGION, SECOND_REGION)
    )
    check_equal("the second region's tokens, without the revoked one", first, second)


def _start_second_cluster(journey: Journey) -> None:
    own_crds = [file.object for file in read_region(journey.manifests()).of_kind("CustomResourceDefinition")]
    crds = [*own_crds, *journey.lab.crds.in_groups(provider.SIMULATED_GROUPS)]
    plane = provider.start_simulated_cluster(SECOND_REGION, crds, journey.stack)
    journey.clusters[SECOND_REGION] = plane.kubectl

    # The new context becomes the current one, as with the clouds' tools. No later command may rely on it.
    both = Kubectl(environment={"KUBECONFIG": f"{plane.kubeconfig}:{journey.lab.kubeconfig}"})
    journey.lab.kubeconfig.write_text(both("config", "view", "--raw", "--flatten"))


def paste_alert_command(journey: Journey) -> None:
    add_token = block_with(CHECKLIST, "api token bob").text
    journey.user.run(add_token.replace("bob", "visitor").replace("--days 90", "--days 2"))
    alert = wait_for("the alert about the token is pending", _token_alert)

    command = alert["annotations"]["description"].splitlines()[-1]
    check_contains("visitor", journey.user.run(f"unset CLUSTER HUB\n{command}"))

    revoke = json.dumps({"data": {"visitor": None}})
    journey.kubectl("patch", "secret", names.API_TOKENS, "-n", names.NAMESPACE, "-p", revoke)


def _token_alert() -> Object | None:
    alerts = _PROMETHEUS.get("alerts")["alerts"]
    return next((each for each in alerts if each["labels"]["alertname"] == "NovaCronApiTokenExpiry"), None)


def enroll_host(journey: Journey) -> None:
    journey.follow(SECOND_PAGE, "hosts:")
    journey.accept_risks()
    journey.merge()
    journey.wait_for_rollout()

    lab = journey.lab
    endpoint = journey.first_region()["network"]["dwcpEndpoint"]
    provider.connect_host(lab.cluster, endpoint.partition(":")[0], journey.stack)
    certificates = shlex.quote(str(lab.directory / "host-tls"))
    write_program(lab.directory / "bin/ssh", f'shift\nexec "$@" --tls {certificates}')
    check_contains("dwcp protect", journey.user.type(block_with(SECOND_PAGE, "dwcp join")))
