"""The parts of the order policy that must also deny a release if no other Application exists.

The API server evaluates `order_policy.py` once for each existing Application, so that policy cannot notice
a missing one. Here, a mutating policy records that the earlier environment has the release, and a policy
without parameters requires that record and the approval.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import releases
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import forbid_unless, match_writes, mutating_policy, validating_policy
from charts_py.resources.argocd import order_policy
from charts_py.resources.argocd.order_policy import CHANGES_RELEASE, annotation_of, label_of
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT

_WRITES: Final = match_writes(API_VERSION, "applications")

_AWAITED: Final = f"{annotation_of('object', labels.AFTER_RELEASE)}.orValue('')"
_APPROVAL: Final = f"{annotation_of('object', labels.APPROVAL)}.orValue('')"

_CURRENT: Final = (
    "oldObject == null ? '' "
    ": oldObject.spec.?source.?name.orValue(oldObject.spec.?source.?targetRevision.orValue(''))"
)
"""The same value as `releases.release_of`."""

_NEEDS_APPROVAL: Final = (
    f"{_APPROVAL} == '{releases.EVERY_RELEASE}' || ({_APPROVAL} == '{releases.FIRST_RELEASE}' "
    "&& (oldObject == null || !oldObject.spec.?source.?targetRevision.hasValue()))"
)
_IS_APPROVED: Final = (
    # The stored object has the approval, so a commit cannot approve itself.
    f"oldObject != null && {annotation_of('oldObject', labels.APPROVED)}.orValue('') "
    "== variables.current + '..' + object.spec.source.name"
)


def release_policies(namespace: str, *, has_mutating_policies: bool) -> list[Manifest]:
    validations = [_waits_for_earlier(f"{_AWAITED} != '{releases.OVERRIDDEN}'", "is under an override")]
    if has_mutating_policies:
        found = f"{annotation_of('object', labels.AFTER_FOUND)}.orValue('')"
        validations.append(
            _waits_for_earlier(f"{_AWAITED} in ['', {found}]", "does not have this release yet")
        )
    validations.append(
        forbid_unless(
            f"!({_NEEDS_APPROVAL}) || ({_IS_APPROVED})", "waiting for approval; run `novacron status`"
        )
    )

    policies = validating_policy(
        # The notification for stuck rollouts recognizes a normal denial by this prefix.
        f"{names.PRODUCT}-region-order.release-{namespace}",
        component=COMPONENT,
        requests=_WRITES,
        conditions={"changes-release": f"({_AWAITED} != '' || {_APPROVAL} != '') && {CHANGES_RELEASE}"},
        variables={"current": _CURRENT},
        validations=validations,
        namespaces=(namespace,),
    )
    return policies + _record_found_release(namespace) if has_mutating_policies else policies


def _waits_for_earlier(unless: str, reason: str) -> dict[str, str]:
    message = f"'waiting for ' + string({label_of('object', labels.AFTER)}) + ', which {reason}'"
    return {"expression": unless, "messageExpression": message, "reason": "Forbidden"}


def _record_found_release(namespace: str) -> list[Manifest]:
    # Argo CD has compared the parameter, so the cache of the order policy has had time to see it as well.
    has_release = f"params.?status.?sync.?comparedTo.?source.?name.orValue('') == {_AWAITED}"
    path = f"/metadata/annotations/{labels.AFTER_FOUND.replace('/', '~1')}"
    policy, binding = mutating_policy(
        f"{names.PRODUCT}-find-release-{namespace}",
        component=COMPONENT,
        requests=_WRITES,
        conditions={
            "has-release": f"{order_policy.AWAITS_ENVIRONMENT} && {order_policy.SAME_LAYER} && {has_release}"
        },
        patches=[f"op: 'add', path: '{path}', value: {_AWAITED}"],
        namespace_name=namespace,
        param_kind=order_policy.PARAMETERS,
        # Without the record, the validating policy denies the release.
        failure_policy="Ignore",
    )
    waits = {"key": labels.AFTER, "operator": "Exists"}
    binding["spec"]["matchResources"]["objectSelector"] = {"matchExpressions": [waits]}
    return [policy, *order_policy.shard_bindings(binding)]
