"""What the person on call sees and does: alerts from real metrics, and the abort of a canary."""

from __future__ import annotations

import json
from functools import partial
from typing import Final

from charts_py.contract import names
from charts_py.resources.api.rollout import CANARY_PERCENT
from charts_py.resources.monitoring.gateway_metrics import CERTIFICATE_EXPIRY
from tests.harness.kubectl import Kubectl
from tests.harness.report import check_equal
from tests.platform import guides
from tests.platform.monitoring_metrics import target_problems
from tests.platform.monitoring_scenario import PROMETHEUS
from tests.platform.platform import Platform, wait_for
from tests.production import releases, vault
from tests.production.clients import Clients
from tests.production.pods import pod_uids

_ALERTS: Final = {"NovaCronExternalSecretFailing", "NovaCronPublicCertificateExpiry"}
_PUBLIC_CERTIFICATE: Final = "Certificate/novacron-api-public-tls"


def raise_alerts(platform: Platform, _: Clients) -> None:
    """Break an ExternalSecret and shorten the public certificate, until both alerts are pending."""
    problems = partial(target_problems, PROMETHEUS, platform.kubectl, names.MONITORING_NAMESPACE)
    wait_for("Prometheus scrapes every target", lambda: not problems(), problems)
    check_equal("the alerts of the healthy region", set(), _active_alerts() & _ALERTS)

    with platform.fleet.edit_region() as region:
        region["patches"][_PUBLIC_CERTIFICATE] = {"spec": {"duration": "240h0m0s"}}
    platform.push("Shorten the public certificate")
    # cert-manager does not reissue a certificate when it first gets a duration.
    platform.kubectl.shell(guides.command("certificates", "novacron-api-public-tls"))
    vault.set_capability("deny")
    refresh_tokens(platform)
    try:
        wait_for("both alerts are pending", lambda: _active_alerts() >= _ALERTS, _active_alerts)
        check_equal("the gateway reports its certificate", True, PROMETHEUS.has_series(CERTIFICATE_EXPIRY))
    finally:
        vault.set_capability("read")
        refresh_tokens(platform)
        with platform.fleet.edit_region() as region:
            region["patches"][_PUBLIC_CERTIFICATE] = {"spec": {"duration": "2160h0m0s"}}
        platform.push("Lengthen the public certificate")
    wait_for("both alerts are resolved", lambda: not _active_alerts() & _ALERTS, _active_alerts)


def abort_canary(platform: Platform, _: Clients) -> None:
    releases.use_strategy(platform, "canary")
    stable_pods = pod_uids(platform, names.API)
    change = releases.merge_api_change(platform)
    wait_for("the canary gets requests", lambda: _canary_weight(platform) == CANARY_PERCENT)
    _as_operator(platform).shell(guides.command("canary-releases", '{"abort":true}'))
    wait_for("the canary gets no requests", lambda: _canary_weight(platform) == 0)
    platform.wait_until_synced(platform.fleet.revert(change))
    wait_for("only the stable pods remain", lambda: pod_uids(platform, names.API) == stable_pods)


def refresh_tokens(platform: Platform) -> None:
    _as_operator(platform).shell(guides.command("secrets", f"annotate externalsecret {names.API_TOKENS}"))


def _as_operator(platform: Platform) -> Kubectl:
    """Return a kubectl that has only the permissions of `access.operators`."""
    config = json.loads(platform.kubectl("config", "view", "--raw", "--minify", "-o", "json"))
    config["users"][0]["user"] |= {"as": "on-call", "as-groups": ["novacron-operators"]}
    kubeconfig = platform.supervisor.directory / "on-call.kubeconfig"
    kubeconfig.write_text(json.dumps(config))
    return Kubectl(environment={**platform.kubectl.environment, "KUBECONFIG": str(kubeconfig)})


def _active_alerts() -> set[str]:
    return {rule["name"] for rule in PROMETHEUS.rules() if rule.get("alerts")}


def _canary_weight(platform: Platform) -> int:
    routes = platform.kubectl.get("virtualservice", names.API, "-n", names.NAMESPACE)["spec"]["http"]
    _stable, canary = routes[0]["route"]
    return int(canary.get("weight", 0))
