"""Holds the trial of `resources.prerequisites.network_policy_probe` in a cluster, and removes it however it ends."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any, Final

from charts_py.commands.kubectl import Kubectl, NotDoneError
from charts_py.contract.manifest import Manifest
from charts_py.contract.region import Region
from charts_py.resources.prerequisites import network_policy_probe
from charts_py.resources.prerequisites.network_policy_probe import (
    GUEST,
    HOST,
    NAMESPACE,
    TrialResult,
    has_settled,
    is_ready,
    judged,
    waits_for,
)
from charts_py.resources.prerequisites.prerequisites import Prerequisite
from charts_py.synth.streams import remark

START_SECONDS: Final = 120.0
"""For a pod to be Ready. Its node may have to pull the image."""

POLICY_SECONDS: Final = 30.0
"""For a policy to hold, or to hold no longer."""

_REMOVE: Final = f"kubectl delete namespace {NAMESPACE}"
_NAMESPACES: Final = "/api/v1/namespaces"
_PODS: Final = f"{_NAMESPACES}/{NAMESPACE}/pods"
_POLICIES: Final = f"/apis/networking.k8s.io/v1/namespaces/{NAMESPACE}/networkpolicies"


def held(region: Region, kubectl: Kubectl) -> Prerequisite:
    """The line of the report. Takes up to five minutes, and about half of one where all is well."""
    try:
        kubectl.create(_NAMESPACES, network_policy_probe.namespace())
    except NotDoneError as error:
        if "(AlreadyExists)" in str(error):
            why = (
                f"not tested: namespace {NAMESPACE} already exists, from a test that is running or was killed"
            )
            return judged(TrialResult.UNTRIED, why=why, advice=f"run `{_REMOVE}`, and try again")
        return judged(TrialResult.UNTRIED, why=f"not tested: {error}")
    remark(f"testing network policy enforcement with two pods in namespace {NAMESPACE}")
    try:
        return judged(_outcome(region, kubectl))
    except NotDoneError as error:
        return judged(TrialResult.UNTRIED, why=f"not tested: {error}")
    finally:
        _remove(kubectl)


def _remove(kubectl: Kubectl) -> None:
    try:
        kubectl.delete(f"{_NAMESPACES}/{NAMESPACE}")
    except NotDoneError as error:
        remark(f"could not delete the test namespace ({error}); run `{_REMOVE}`")


def _outcome(region: Region, kubectl: Kubectl) -> TrialResult:
    _create_pod(kubectl, network_policy_probe.host(region))
    host = _started(kubectl, HOST)
    _create_pod(kubectl, network_policy_probe.guest(region, host["status"]["podIP"]))
    guest = _pod_when(kubectl, GUEST, has_settled, START_SECONDS)
    if not is_ready(guest):
        if why := waits_for(guest):
            raise NotDoneError(f"pod {GUEST} is not running: {why}")
        return TrialResult.APART
    kubectl.create(_POLICIES, network_policy_probe.policy())
    if is_ready(_pod_when(kubectl, GUEST, lambda pod: not is_ready(pod), POLICY_SECONDS)):
        return TrialResult.IGNORED
    # The host may also have ended, or the network. Without the policy all must be as before.
    kubectl.delete(f"{_POLICIES}/{HOST}")
    if not is_ready(_pod_when(kubectl, GUEST, is_ready, POLICY_SECONDS)):
        return TrialResult.APART
    return TrialResult.ENFORCED


def _create_pod(kubectl: Kubectl, pod: Manifest) -> None:
    """A namespace gets the account of its pods a moment after it is made."""
    end = time.monotonic() + POLICY_SECONDS
    while True:
        try:
            return kubectl.create(_PODS, pod)
        except NotDoneError as error:
            if "serviceaccount" not in str(error) or time.monotonic() > end:
                raise
        time.sleep(0.5)


def _started(kubectl: Kubectl, name: str) -> Mapping[str, Any]:
    pod = _pod_when(kubectl, name, has_settled, START_SECONDS)
    if not is_ready(pod):
        raise NotDoneError(f"pod {name} is not running: {waits_for(pod) or 'it did not become ready'}")
    return pod


def _pod(kubectl: Kubectl, name: str) -> Mapping[str, Any]:
    found = kubectl.get(f"{_PODS}/{name}")
    if not isinstance(found, Mapping):
        raise NotDoneError(f"pod {name} was deleted during the test")
    return found


def _pod_when(
    kubectl: Kubectl, name: str, is_good: Callable[[Mapping[str, Any]], bool], seconds: float
) -> Mapping[str, Any]:
    """The pod as it was found last: good, or after all these seconds still not."""
    end = time.monotonic() + seconds
    while not is_good(pod := _pod(kubectl, name)) and time.monotonic() < end:
        time.sleep(0.5)
    return pod
