"""Run the manual's on-call commands as an operator, and check the limits of the permissions behind them.

No controller runs, so the checks write the status that a controller would, and read back the objects.
"""

from __future__ import annotations

import json

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.harness.kubectl import Kubectl, Object
from tests.harness.report import CheckError, check_equal
from tests.harness.wait import wait_until

OPERATOR = ("--as=ann", "--as-group=platform")
EMERGENCY = (*OPERATOR, "--as-group=emergency")
ROLLOUT = ("rollout", names.API, "-n", names.NAMESPACE)
ROLLOUT_STATUS = (*ROLLOUT, "--subresource=status")
TOKENS = ("externalsecret", "novacron-api-tokens", "-n", names.NAMESPACE)
REFRESH = {"metadata": {"annotations": {"force-sync": "1"}}}

PLUGIN_PATCHES: tuple[Object, ...] = (
    {"abort": True},
    {"abort": False},
    {"promoteFull": True},
    {"pauseConditions": None},
    {"pauseConditions": None, "currentStepIndex": 2},
    {"pauseConditions": None, "controllerPause": False, "currentStepIndex": 2},
)
"""The status patches of `abort`, `retry` and `promote` in the kubectl plugin of Argo Rollouts 1.9."""


def check_release_controls(kubectl: Kubectl) -> None:
    pause = {"reason": "InconclusiveAnalysisRun", "startTime": "2026-01-01T00:00:00Z"}
    status = {
        "stableRS": "stable",
        "currentStepIndex": 1,
        "controllerPause": True,
        "pauseConditions": [pause],
        "canary": {"weights": {"canary": {"weight": 10}, "stable": {"weight": 90}}},
    }
    kubectl("patch", *ROLLOUT_STATUS, "--type=merge", "-p", json.dumps({"status": status}))
    forbidden: list[Object] = [
        {"abort": True, "stableRS": "older"},
        {"stableRS": None},
        {"selector": "app=other"},
        {"canary": {"weights": {"canary": {"weight": 100}}}},
    ]
    patches = [{"status": fields} for fields in (*forbidden, None)]
    _check_need_break_glass(kubectl, ROLLOUT_STATUS, patches, "may only abort")
    _check_removed_group_is_restricted(kubectl, names.ACCESS_ROLLOUT, ROLLOUT_STATUS, patches[0])
    _check_need_break_glass(kubectl, ROLLOUT_STATUS, [{"status": {"currentStepIndex": -1}}], "negative")
    for fields in PLUGIN_PATCHES:
        check_equal(f"error for {fields}", "", _try_patch(kubectl, ROLLOUT_STATUS, {"status": fields}))

    other_template = {"spec": {"workloadRef": {"name": "other"}}}
    _check_need_break_glass(kubectl, ROLLOUT, [other_template], "cannot patch resource")
    kubectl("patch", *ROLLOUT_STATUS, "--type=merge", "-p", json.dumps(other_template), *OPERATOR)
    check_equal("workload", names.API, kubectl.get(*ROLLOUT)["spec"]["workloadRef"]["name"])

    _run_as_operator(kubectl, "canary-releases.md", '{"abort":true}')
    check_equal("status", status | {"abort": True}, kubectl.get(*ROLLOUT)["status"])


def check_api_stops(kubectl: Kubectl) -> None:
    kubectl("patch", *ROLLOUT, "--type=merge", "-p", '{"spec": {"replicas": 3}}')
    _run_as_operator(kubectl, "operations.md", "scale $kind/novacron-api")
    check_equal("replicas of the Rollout", 0, kubectl.get(*ROLLOUT)["spec"]["replicas"])


def check_secret_refresh(kubectl: Kubectl) -> None:
    owner = {"apiVersion": "v1", "kind": "Pod", "name": "gone", "uid": "gone"}
    forbidden: list[Object] = [
        {**REFRESH, "spec": {"target": {"name": "other"}}},
        {"spec": {"dataFrom": [{"extract": {"key": "other"}}]}},
        {"spec": {"secretStoreRef": {"name": "other"}}},
        {"metadata": {"annotations": {"copy-to": "other"}}},
        {"metadata": {"annotations": None}},
        {"metadata": {"labels": {"app": "other"}}},
        {"metadata": {"finalizers": ["example.com/keep"]}},
        {"metadata": {"ownerReferences": [owner]}},
    ]
    _check_need_break_glass(kubectl, TOKENS, forbidden, "may only set the annotation")
    _check_removed_group_is_restricted(kubectl, names.ACCESS_REFRESH, TOKENS, forbidden[0])

    _run_as_operator(kubectl, "secrets.md", "annotate externalsecret novacron-api-tokens")
    if "force-sync" not in _run_as_operator(kubectl, "secrets.md", "describe externalsecret"):
        raise CheckError("the ExternalSecret lacks the annotation force-sync")
    check_equal("error for a second refresh", "", _try_patch(kubectl, TOKENS, REFRESH))

    generated = {
        "apiVersion": "external-secrets.io/v1",
        "kind": "ExternalSecret",
        "metadata": {"name": "generated", "namespace": names.NAMESPACE},
        "spec": {"dataFrom": [{"sourceRef": {"generatorRef": {"kind": "Password", "name": "team"}}}]},
    }
    kubectl.apply([generated])
    target = ("externalsecret", "generated", "-n", names.NAMESPACE)
    _check_need_break_glass(kubectl, target, [REFRESH], "generates its value")


def _check_removed_group_is_restricted(
    kubectl: Kubectl, role: str, target: tuple[str, ...], patch: Object
) -> None:
    """During a sync, a removed group still has its binding, although the policy no longer names it."""
    binding = ("rolebinding", "former-operators", "-n", names.NAMESPACE)
    kubectl("create", *binding, f"--role={role}", "--group=former")

    def error() -> str:
        return _try_patch(kubectl, target, patch, ("--as=bob", "--as-group=former"))

    wait_until("the policy refuses", lambda: "Operators may only" in error(), seconds=30, details=error)
    kubectl("delete", *binding)


def _run_as_operator(kubectl: Kubectl, guide: str, substring: str) -> str:
    (script,) = examples(f"docs/guides/{guide}", substring)
    return kubectl.shell(f'kubectl() {{ command kubectl {" ".join(OPERATOR)} "$@"; }}\n{script}')


def _try_patch(
    kubectl: Kubectl, target: tuple[str, ...], patch: Object, user: tuple[str, ...] = OPERATOR
) -> str:
    options = ("--dry-run=server", "--type=merge", "-p", json.dumps(patch))
    return kubectl.error_output("patch", *target, *options, *user)


def _check_need_break_glass(
    kubectl: Kubectl, target: tuple[str, ...], patches: list[Object], message: str
) -> None:
    # An admission policy takes effect shortly after it is created.
    wait_until("the first patch is refused", lambda: _try_patch(kubectl, target, patches[0]), seconds=30)
    for patch in patches:
        error = _try_patch(kubectl, target, patch)
        if message not in error:
            raise CheckError(f"{patch}: expected: {message}\noutput: {error or 'none, it was accepted'}")
        check_equal(f"break-glass error for {patch}", "", _try_patch(kubectl, target, patch, EMERGENCY))
