"""Make a release wait for the record of the earlier environment, and for an approval.

The API server evaluates a policy once for each existing parameter, so a validating policy cannot notice a
missing record. A mutating policy therefore notes that it has found the release, and a policy without
parameters requires that note. Without mutating policies, an existing record holds every other release, and
the first wait for an environment needs an approval, which `novacron approve` gives only after its record.

An approval is the annotation `novacron.io/approved` on a live Application, as `CURRENT..NEW`. `CURRENT` is a
release ID, a commit or branch if the Application has no ID, or empty before the first deployment.

On Kubernetes 1.35 or older, each layer needs one approval when it starts to wait for an environment.
"""

from __future__ import annotations

from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import denials, records, releases
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import forbid_unless, match_writes, mutating_policy, validating_policy
from charts_py.resources.argocd import order_policy
from charts_py.resources.argocd.order_policy import CHANGES_RELEASE, annotation_of, label_of
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT

_WRITES: Final = match_writes(API_VERSION, "applications")
_WAITING_WRITES: Final = {
    **_WRITES,
    # A policy whose parameters have no CRD yet fails for every request that it matches.
    "objectSelector": {"matchExpressions": [{"key": labels.AFTER, "operator": "Exists"}]},
}
_RECORDS: Final = {"apiVersion": records.API_VERSION, "kind": records.KIND}

_AWAITED: Final = f"{annotation_of('object', labels.AFTER_RELEASE)}.orValue('')"
_APPROVAL: Final = f"{annotation_of('object', labels.APPROVAL)}.orValue('')"

_IS_AWAITED_RECORD: Final = f"{order_policy.AWAITS_ENVIRONMENT} && {order_policy.SAME_LAYER}"
_HAS_RELEASE: Final = f"params.spec.?source.?name.orValue('') == {_AWAITED}"
_UNPROVED: Final = "has not proved this release yet"

_CURRENT: Final = (
    "oldObject == null ? '' "
    ": oldObject.spec.?source.?name.orValue(oldObject.spec.?source.?targetRevision.orValue(''))"
)
"""The same value as `releases.release_of`."""

_KNOWN: Final = f"{annotation_of('object', labels.AFTER_KNOWN)}.orValue('')"
_STARTS_WAITING: Final = (
    f"!request.dryRun && {_KNOWN} != '' "
    f"&& (oldObject == null || {annotation_of('oldObject', labels.AFTER_KNOWN)}.orValue('') != {_KNOWN})"
)
"""True even if the release is unchanged, because later releases rely on the record that it has shown."""

_NEEDS_APPROVAL: Final = (
    f"{_APPROVAL} == '{releases.EVERY_RELEASE}' "
    f"|| ({_APPROVAL} == '{releases.FIRST_RELEASE}' && {_STARTS_WAITING})"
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
        validations.append(_waits_for_earlier(f"{_AWAITED} in ['', {found}]", _UNPROVED))
    validations.append(
        forbid_unless(
            f"!({_NEEDS_APPROVAL}) || ({_IS_APPROVED})", "waiting for approval; run `novacron status`"
        )
    )

    policies = validating_policy(
        f"{denials.ORDER_POLICY}.release-{namespace}",
        component=COMPONENT,
        requests=_WRITES,
        conditions={
            "changes-release": f"({_AWAITED} != '' || {_APPROVAL} != '') "
            f"&& (({CHANGES_RELEASE}) || ({_STARTS_WAITING}))"
        },
        variables={"current": _CURRENT},
        validations=validations,
        namespaces=(namespace,),
    )
    return policies + (_find_release(namespace) if has_mutating_policies else _compare_record(namespace))


def _waits_for_earlier(unless: str, reason: str) -> dict[str, str]:
    message = f"'waiting for ' + string({label_of('object', labels.AFTER)}) + ', which {reason}'"
    return {"expression": unless, "messageExpression": message, "reason": "Forbidden"}


def _find_release(namespace: str) -> list[Manifest]:
    path = f"/metadata/annotations/{labels.AFTER_FOUND.replace('/', '~1')}"
    policy, binding = mutating_policy(
        f"{names.PRODUCT}-find-release-{namespace}",
        component=COMPONENT,
        requests=_WAITING_WRITES,
        conditions={"has-release": f"{_IS_AWAITED_RECORD} && {_HAS_RELEASE}"},
        patches=[f"op: 'add', path: '{path}', value: {_AWAITED}"],
        namespace_name=namespace,
        param_kind=_RECORDS,
        # Without the note, the validating policy denies the release.
        failure_policy="Ignore",
    )
    return [policy, *order_policy.shard_bindings(binding)]


def _compare_record(namespace: str) -> list[Manifest]:
    policy, binding = validating_policy(
        f"{denials.ORDER_POLICY}.record-{namespace}",
        component=COMPONENT,
        requests=_WAITING_WRITES,
        conditions={"awaits-record": f"{_IS_AWAITED_RECORD} && {_AWAITED} != '{releases.OVERRIDDEN}'"},
        validations=[_waits_for_earlier(_HAS_RELEASE, _UNPROVED)],
        namespaces=(namespace,),
    )
    policy["spec"]["paramKind"] = dict(_RECORDS)
    # A shard would hide the record while the chain changes, because its environments move one at a time.
    binding["spec"]["paramRef"] = {"selector": {}, "parameterNotFoundAction": "Allow"}
    return [policy, binding]
