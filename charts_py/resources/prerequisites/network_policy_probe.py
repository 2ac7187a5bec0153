"""Build the objects that test whether a cluster enforces NetworkPolicies, and DNS under them. No I/O.

All pods use the API image, which the region's nodes must be able to pull anyway. The server pod runs the
regional API. The client pod's readiness probe calls the server, so the client is Ready while it can connect.
The resolver pod calls the server by name, under the same DNS rule as the region's pods.
"""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum
from typing import Any, Final

from charts_py.contract import labels, names
from charts_py.contract.access import ports
from charts_py.contract.manifest import Manifest
from charts_py.contract.processes import commands
from charts_py.contract.region import Region
from charts_py.resources import pods
from charts_py.resources.network.policies import CLIENT_DNS, egress_rules
from charts_py.resources.prerequisites.add_ons import PROVIDER
from charts_py.resources.prerequisites.prerequisites import Prerequisite

NAMESPACE: Final = f"{names.PRODUCT}-doctor"
"""A dedicated namespace, so that deleting it removes all test objects."""

SERVER: Final = "host"
CLIENT: Final = "guest"
RESOLVER: Final = "resolver"

OPTION: Final = "--probe"

POD_DEADLINE_SECONDS: Final = 600
"""The pods stop by themselves after this time, in case the command does not delete them."""

_IMAGE_ERRORS: Final = ("ImagePullBackOff", "ErrImageNeverPull", "InvalidImageName")


class ProbeResult(Enum):
    ENFORCED = "yes"
    IGNORED = "no: a pod reached another pod despite a deny-all NetworkPolicy"
    NO_CONNECTIVITY = "unclear: the test pods cannot reach each other even without a NetworkPolicy"
    NOT_TESTED = "not tested"


def to_prerequisite(
    outcome: ProbeResult, *, problem: str = "", advice: str = "fix that problem and try again"
) -> Prerequisite:
    """Return the outcome as a line of the report.

    If the test could not finish, `problem` is the reason and `advice` is the remedy.
    """
    default_advice = {
        ProbeResult.ENFORCED: "",
        ProbeResult.IGNORED: (
            "enable NetworkPolicy enforcement in the network plugin, or install a plugin that supports it. "
            "Until then, every pod in the cluster can reach every NovaCron port"
        ),
        ProbeResult.NO_CONNECTIVITY: (
            "check for a cluster-wide policy that blocks the traffic; if there is none, the pod network is "
            "broken"
        ),
        ProbeResult.NOT_TESTED: f"add {OPTION} to test them and DNS, with pods in the namespace {NAMESPACE}",
    }
    return Prerequisite(
        name="network policies",
        found=problem or outcome.value,
        ok=outcome is ProbeResult.ENFORCED,
        known=outcome in (ProbeResult.ENFORCED, ProbeResult.IGNORED),
        owner=PROVIDER,
        advice=advice if problem else default_advice[outcome],
    )


def namespace() -> Manifest:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}}


def pull_secret_names(region: Region) -> list[str]:
    """Return the Secrets with which the region pulls its API image."""
    return sorted({*region.pods.image_pull_secrets, *region.pods.api.image_pull_secrets})


def secret_copy(secret: Mapping[str, Any]) -> Manifest:
    """Return a copy for the test namespace, without the labels and owners that controllers act on."""
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {"name": secret["metadata"]["name"], "namespace": NAMESPACE},
        "type": secret["type"],
        "data": secret.get("data", {}),
    }


def service() -> Manifest:
    """Return the server's Service. Its name resolves as soon as the pod has an address."""
    spec = {"clusterIP": "None", "publishNotReadyAddresses": True, "selector": labels.selector(SERVER)}
    return {"apiVersion": "v1", "kind": "Service", "metadata": {"name": SERVER}, "spec": spec}


def server_pod(region: Region) -> Manifest:
    port, _, ready = ports.HEALTH_PATHS[names.API]
    probe = {"httpGet": {"path": ready, "port": port.number}, "periodSeconds": 1}
    return _pod(region, SERVER, probe, [])


def client_pod(region: Region, address: str, name: str = CLIENT) -> Manifest:
    """Return the pod whose readiness probe calls the server pod at `address`."""
    port, _, ready = ports.HEALTH_PATHS[names.API]
    host = f"[{address}]" if ":" in address else address
    target_url = {"name": commands.HEALTH_VARIABLE, "value": f"http://{host}:{port.number}{ready}"}
    probe = {
        "exec": {"command": [commands.HEALTH_SCRIPT]},
        "periodSeconds": 1,
        "timeoutSeconds": 3,
        "failureThreshold": 2,
    }
    return _pod(region, name, probe, [target_url])


def resolver_pod(region: Region) -> Manifest:
    return client_pod(region, f"{SERVER}.{NAMESPACE}.svc", RESOLVER)


def dns_policy(region: Region) -> Manifest:
    """Return the policy that limits the resolver to the region's DNS rule and the server pod."""
    egress = [*egress_rules(region, [CLIENT_DNS]), {"to": [{"podSelector": labels.match_labels(SERVER)}]}]
    return _policy(RESOLVER, policyTypes=["Egress"], egress=egress)


def deny_policy() -> Manifest:
    return _policy(SERVER, policyTypes=["Ingress"])


def _policy(pod: str, **rules: Any) -> Manifest:
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": pod, "namespace": NAMESPACE},
        "spec": {"podSelector": labels.match_labels(pod), **rules},
    }


def _pod(region: Region, name: str, probe: Mapping[str, Any], environment: list[dict[str, Any]]) -> Manifest:
    container = pods.container(
        name,
        region.image("api"),
        args=[*commands.role_arguments("api"), "--agents", commands.NO_AGENTS],
        env=environment,
        resources={"requests": {"cpu": "50m", "memory": "128Mi"}, "limits": {"memory": "256Mi"}},
        readinessProbe=probe,
        mounts=[pods.TMP_MOUNT],
    )
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels.selector(name)},
        "spec": pods.spec(
            container,
            restart="Never",
            grace_seconds=1,
            activeDeadlineSeconds=POD_DEADLINE_SECONDS,
            imagePullSecrets=[{"name": secret} for secret in pull_secret_names(region)] or None,
            nodeSelector={labels.OS: "linux", **region.pods.node_selector, **region.pods.api.node_selector},
            tolerations=[*region.pods.tolerations, *region.pods.api.tolerations],
            volumes=[pods.TMP_VOLUME],
        ),
    }


def is_ready(pod: Mapping[str, Any]) -> bool:
    conditions = pod.get("status", {}).get("conditions") or ()
    return any(each["type"] == "Ready" and each["status"] == "True" for each in conditions)


def has_settled(pod: Mapping[str, Any]) -> bool:
    """Return whether the pod is Ready, or never will be because the kubelet cannot pull its image."""
    return is_ready(pod) or waiting_reason(pod).startswith(_IMAGE_ERRORS)


def waiting_reason(pod: Mapping[str, Any]) -> str:
    """Return the cluster's explanation of why a pod is not running, or "" if there is none."""
    status = pod.get("status", {})
    states = (each["state"] for each in status.get("containerStatuses") or ())
    explanations = [each["waiting"] for each in states if "waiting" in each]
    explanations += [each for each in status.get("conditions") or () if each["type"] == "PodScheduled"]
    reasons = (": ".join(filter(None, (each.get("reason"), each.get("message")))) for each in explanations)
    return next(filter(None, reasons), "")
