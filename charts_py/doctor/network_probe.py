"""Test whether a cluster enforces network policies, and whether DNS works under the region's.

The test starts pods in a temporary namespace and checks that a deny-all NetworkPolicy separates them. The
namespace is deleted afterwards, whatever the outcome. The manifests come from
`charts_py.resources.prerequisites.network_policy_probe`.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any, Final

from charts_py import contexts
from charts_py.contract import names
from charts_py.contract.accessors import text
from charts_py.contract.manifest import Manifest
from charts_py.contract.program.poller import Poller
from charts_py.contract.region import Region
from charts_py.doctor import results
from charts_py.kubectl import Kubectl, RequestFailedError
from charts_py.resources.prerequisites import network_policy_probe
from charts_py.resources.prerequisites.network_policy_probe import (
    CLIENT,
    NAMESPACE,
    RESOLVER,
    SERVER,
    ProbeResult,
    has_settled,
    is_ready,
    to_prerequisite,
    waiting_reason,
)
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.synth.streams import print_diagnostic

POD_START_TIMEOUT_SECONDS: Final = 120.0
"""How long a pod may take to become Ready. Its node may have to pull the image."""

POLICY_TIMEOUT_SECONDS: Final = 30.0
"""How long the creation or deletion of a NetworkPolicy may take to have an effect."""

DNS_TIMEOUT_SECONDS: Final = 40.0
"""Longer than the 30 seconds for which CoreDNS can remember that a name did not exist."""

DNS: Final = "DNS under network policies"

_CLEANUP_COMMAND: Final = f"kubectl delete namespace {NAMESPACE} --timeout=5m"
_NAMESPACES: Final = "/api/v1/namespaces"
_PODS: Final = f"{_NAMESPACES}/{NAMESPACE}/pods"
_SECRETS: Final = f"{_NAMESPACES}/{NAMESPACE}/secrets"
_SERVICES: Final = f"{_NAMESPACES}/{NAMESPACE}/services"
_POLICIES: Final = f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies"


def run_probe(region: Region, kubectl: Kubectl) -> list[Prerequisite]:
    """Run the tests and return their rows for the report.

    This takes about 30 seconds in a healthy cluster, and up to six minutes otherwise.
    """
    try:
        kubectl.create(_NAMESPACES, network_policy_probe.namespace())
    except RequestFailedError as error:
        if "(AlreadyExists)" in str(error):
            reason = (
                f"not tested: namespace {NAMESPACE} already exists, from a test that is running or was killed"
            )
            advice = f"run `{_CLEANUP_COMMAND}`, and try again"
            return [to_prerequisite(ProbeResult.NOT_TESTED, problem=reason, advice=advice)]
        return [to_prerequisite(ProbeResult.NOT_TESTED, problem=f"not tested: {error}")]
    print_diagnostic(f"testing network policies and DNS with three pods in namespace {NAMESPACE}")
    try:
        _copy_pull_secrets(region, kubectl)
        _start_pods(region, kubectl)
        enforcement = _test_enforcement(kubectl)
        if enforcement is ProbeResult.NO_CONNECTIVITY:
            return [to_prerequisite(enforcement)]
        # DNS comes second, because some plugins apply a policy only after its pod has started.
        return [to_prerequisite(enforcement), _test_dns(kubectl)]
    except RequestFailedError as error:
        return [to_prerequisite(ProbeResult.NOT_TESTED, problem=f"not tested: {error}")]
    finally:
        _delete_namespace(kubectl)


def _delete_namespace(kubectl: Kubectl) -> None:
    kubectl.disconnect()  # Ctrl-C also ends kubectl.
    try:
        kubectl.delete(f"{_NAMESPACES}/{NAMESPACE}")
    except RequestFailedError as error:
        message = f"could not delete the test namespace ({error}); run `{_CLEANUP_COMMAND}`"
        print_diagnostic(contexts.in_advice(message, kubectl.context))


def _copy_pull_secrets(region: Region, kubectl: Kubectl) -> None:
    """Copy the region's pull Secrets. A failure is only a warning, because the nodes may not need them."""
    for name in network_policy_probe.pull_secret_names(region):
        warning = f"warning: testing without the pull Secret {names.NAMESPACE}/{name}"
        secret = kubectl.get(f"{_NAMESPACES}/{names.NAMESPACE}/secrets/{name}")
        if not isinstance(secret, Mapping):
            print_diagnostic(f"{warning}: it does not exist, or you may not read it")
            continue
        try:
            kubectl.create(_SECRETS, network_policy_probe.secret_copy(secret))
        except RequestFailedError as error:
            print_diagnostic(f"{warning}: {error}")


def _start_pods(region: Region, kubectl: Kubectl) -> None:
    kubectl.create(_POLICIES, network_policy_probe.dns_policy(region))
    kubectl.create(_SERVICES, network_policy_probe.service())
    # EKS applies no policy to a pod without an owner.
    uid = text(kubectl.get(f"{_SERVICES}/{SERVER}"), "metadata", "uid")
    owner = {"apiVersion": "v1", "kind": "Service", "name": SERVER, "uid": uid}

    _create_pod(kubectl, network_policy_probe.server_pod(region), owner)
    host = _wait_until_ready(kubectl, SERVER)
    _create_pod(kubectl, network_policy_probe.client_pod(region, host["status"]["podIP"]), owner)
    _create_pod(kubectl, network_policy_probe.resolver_pod(region), owner)


def _test_dns(kubectl: Kubectl) -> Prerequisite:
    resolver = _wait_for_pod(kubectl, RESOLVER, is_ready, DNS_TIMEOUT_SECONDS)
    if is_ready(resolver):
        return results.passed(DNS)
    if reason := waiting_reason(resolver):
        return results.unknown(DNS, f"not tested: pod {RESOLVER} is not running: {reason}", "try again")

    kubectl.delete(f"{_POLICIES}/{RESOLVER}")
    if is_ready(_wait_for_pod(kubectl, RESOLVER, is_ready, POLICY_TIMEOUT_SECONDS)):
        advice = (
            f"set {results.fleet_line('network.dnsAnywhere', True)}, or add the resolver to network.dnsCidrs"
        )
        return results.failed(DNS, "the region's NetworkPolicies block the cluster's resolver", advice)
    advice = "repair the cluster's DNS, starting with `kubectl get pods -n kube-system -l k8s-app=kube-dns`"
    return results.failed(DNS, "a pod cannot resolve a Service even without a NetworkPolicy", advice)


def _test_enforcement(kubectl: Kubectl) -> ProbeResult:
    guest = _wait_for_pod(kubectl, CLIENT, has_settled, POD_START_TIMEOUT_SECONDS)
    if not is_ready(guest):
        if reason := waiting_reason(guest):
            raise RequestFailedError(f"pod {CLIENT} is not running: {reason}")
        return ProbeResult.NO_CONNECTIVITY
    kubectl.create(_POLICIES, network_policy_probe.deny_policy())
    if is_ready(_wait_for_pod(kubectl, CLIENT, lambda pod: not is_ready(pod), POLICY_TIMEOUT_SECONDS)):
        return ProbeResult.IGNORED
    # The host pod or the network could also have failed. Confirm that deleting the policy restores
    # connectivity.
    kubectl.delete(f"{_POLICIES}/{SERVER}")
    if not is_ready(_wait_for_pod(kubectl, CLIENT, is_ready, POLICY_TIMEOUT_SECONDS)):
        return ProbeResult.NO_CONNECTIVITY
    return ProbeResult.ENFORCED


def _create_pod(kubectl: Kubectl, pod: Manifest, owner: Mapping[str, str]) -> None:
    """Create a pod, retrying until the new namespace has its default ServiceAccount."""
    pod["metadata"]["ownerReferences"] = [owner]
    for _ in Poller(POLICY_TIMEOUT_SECONDS, interval=0.5):
        try:
            return kubectl.create(_PODS, pod)
        except RequestFailedError as error:
            if "serviceaccount" not in str(error):
                raise
            last_error = error
    raise last_error


def _wait_until_ready(kubectl: Kubectl, name: str) -> Mapping[str, Any]:
    pod = _wait_for_pod(kubectl, name, has_settled, POD_START_TIMEOUT_SECONDS)
    if not is_ready(pod):
        reason = waiting_reason(pod) or "it did not become ready"
        raise RequestFailedError(f"pod {name} is not running: {reason}")
    return pod


def _get_pod(kubectl: Kubectl, name: str) -> Mapping[str, Any]:
    pod = kubectl.get(f"{_PODS}/{name}")
    if not isinstance(pod, Mapping):
        raise RequestFailedError(f"pod {name} was deleted during the test")
    return pod


def _wait_for_pod(
    kubectl: Kubectl, name: str, condition: Callable[[Mapping[str, Any]], bool], timeout: float
) -> Mapping[str, Any]:
    """Return the pod as soon as it meets the condition, or else as it is after `timeout` seconds."""
    for _ in Poller(timeout, interval=0.5):
        if condition(pod := _get_pod(kubectl, name)):
            break
    return pod
