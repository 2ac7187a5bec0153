"""The admission policy that gives a region a commit only while every earlier region runs it healthily.

A rollout promotes a commit by changing the source of a region's Application (`object`). The API server
evaluates the policy once for each Application that it could be waiting for (`params`). A denial fails the
rollout's sync, which Argo CD retries. The regions of the earlier environment count as one more wave, and
are compared by release instead of by commit. A rollout's record is admitted like a region after the last
wave. See this package's `README.md`.
"""

from __future__ import annotations

import zlib
from copy import deepcopy
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import denials, order, records
from charts_py.contract.manifest import Manifest
from charts_py.resources.admission import match_writes, validating_policy
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT

_SHARDS: Final = 16
"""The number of bindings. Even a status update is evaluated against every Application of its binding.

A binding per rollout would be cheaper, but each new team would be unprotected until someone applied it.
"""

_PARAMETERS: Final = {"apiVersion": API_VERSION, "kind": "Application"}

_NEVER: Final = "'1970-01-01T00:00:00Z'"


def label_of(application: str, key: str) -> str:
    return f"{application}.metadata.?labels[?'{key}'].orValue('')"


def annotation_of(application: str, key: str) -> str:
    return f"{application}.metadata.?annotations[?'{key}']"


def _has_annotation(application: str, key: str) -> str:
    return f"{annotation_of(application, key)}.hasValue()"


def _seconds(count: str) -> str:
    """Convert a number to a duration. CEL cannot multiply or divide durations."""
    return f"duration(string({count}) + 's')"


def _same_source(first: str, second: str) -> str:
    """Compare the fields that select a release. Argo CD adds empty values to the others."""
    return " && ".join(f"{first}.?{key} == {second}.?{key}" for key in ("targetRevision", "repoURL", "helm"))


def _wave_of(application: str) -> str:
    """Return the index of a region's wave. A region that is not listed comes after all waves."""
    is_member = f"{label_of(application, labels.REGION)} in wave.split(',')"
    return f"(variables.waves.map(wave, {is_member}) + [true]).indexOf(true)"


def _applied_at(application: str) -> str:
    """Return the time at which a server-side apply last changed an Application."""
    entries = f"{application}.?metadata.?managedFields.orValue([])"
    times = f"{entries}.map(entry, entry.operation == 'Apply' && has(entry.time), timestamp(entry.time))"
    return f"({times} + [timestamp({_NEVER})]).max()"


NOW: Final = "object.metadata.managedFields.map(entry, has(entry.time), timestamp(entry.time)).max()"
"""CEL has no clock, but the API server has just recorded the time of this request."""

_WAS_OVERRIDDEN: Final = _has_annotation("oldObject", labels.OVERRIDE)

CHANGES_RELEASE: Final = (
    "!request.dryRun && (oldObject == null || object.spec.?source.?name != oldObject.spec.?source.?name)"
)
"""False for a commit that leaves the layer's manifests in this environment unchanged."""

SAME_LAYER: Final = " && ".join(
    f"{label_of('object', key)} == {label_of('params', key)}" for key in (labels.CHART, labels.PART)
)

_IS_EARLIER_ENVIRONMENT: Final = (
    f"{label_of('object', labels.ENVIRONMENT)} != {label_of('params', labels.ENVIRONMENT)}"
)

AWAITS_ENVIRONMENT: Final = (
    f"{CHANGES_RELEASE} && {_has_annotation('object', labels.AFTER_RELEASE)} "
    f"&& {label_of('object', labels.AFTER)} == {label_of('params', labels.ENVIRONMENT)}"
)

_AWAITS_REGION: Final = (
    f"{AWAITS_ENVIRONMENT} && !({label_of('params', labels.REGION)} "
    f"in {annotation_of('object', labels.AFTER_LOST)}.orValue('').split(','))"
)

_PROMOTES: Final = " && ".join(
    (
        f"(oldObject == null || !({_same_source('object.spec.?source', 'oldObject.spec.?source')}) "
        # A region rejoins the order in its turn even if it has the commit, because the next wave trusts it.
        f"|| ({_WAS_OVERRIDDEN} && !{_has_annotation('object', labels.OVERRIDE)}))",
        # Argo CD compares the rollout with Git by a dry run of every wave.
        "!request.dryRun",
        # Each add-on has its own order, like each layer.
        "object.spec.?source.?chart == params.spec.?source.?chart",
        SAME_LAYER,
        f"({_IS_EARLIER_ENVIRONMENT} ? {_AWAITS_REGION} : {_has_annotation('object', labels.WAVES)})",
    )
)
"""One condition, because the API server evaluates all conditions for every parameter and status update."""

_ORDER: Final = {
    "isEarlierEnvironment": _IS_EARLIER_ENVIRONMENT,
    # The order comes from the new commit. A moved or lost region still has its old wave in the cluster.
    "waves": f"object.metadata.annotations['{labels.WAVES}'].split(' ')",
    "wavesAhead": f"variables.isEarlierEnvironment ? 1 : {_wave_of('object')} - {_wave_of('params')}",
    # An add-on has no commit. The same sync has already applied the sources of the earlier regions.
    "isAddOn": f"{label_of('object', labels.PART)} == '{names.ADD_ONS}'",
}

_STATE: Final = {
    "sync": "params.?status.?sync.orValue({})",
    "health": "params.?status.?health.?status.orValue('Unknown')",
    "lastSync": "params.?status.?operationState.orValue({})",
    "succeeded": "variables.lastSync.?phase.orValue('Succeeded') == 'Succeeded'",
    "hasCommit": (
        f"{_same_source('params.spec.?source', 'variables.sync.?comparedTo.?source')} "
        "&& (variables.isAddOn || variables.sync.?revision == object.spec.source.?targetRevision)"
    ),
    # The earlier environment can be at any commit with these manifests, so other teams' merges delay nothing.
    "hasRelease": (
        f"params.spec.?source.?name == {annotation_of('object', labels.AFTER_RELEASE)} "
        "&& params.spec.?source.?name == variables.sync.?comparedTo.?source.?name"
    ),
    # A revert can make a region Synced without another sync. That proves nothing about its hooks.
    "hasFailed": (
        "!variables.succeeded "
        "&& (variables.lastSync.?syncResult.?revision == variables.sync.?revision "
        f"|| {_has_annotation('params', labels.HAS_HOOKS)})"
    ),
}

_SOAK: Final = {
    "soak": (
        f"duration(variables.isEarlierEnvironment ? {annotation_of('params', labels.SOAK)}.orValue('0s') "
        f": {annotation_of('object', labels.SOAK)}.orValue('0s'))"
    ),
    # The history omits self-heal, but also a failed sync, which can have changed the region.
    "history": "params.?status.?history.orValue([])",
    "changedAt": (
        "timestamp(variables.succeeded && size(variables.history) > 0 "
        "? variables.history[size(variables.history) - 1].deployedAt "
        f": variables.lastSync.?finishedAt.orValue({_NEVER}))"
    ),
    "needsSoak": (
        "variables.soak > duration('0s') "
        # A wave in between has the commit, so it has already waited for this soak.
        "&& (variables.wavesAhead == 1 || variables.isAddOn) "
        # So has this region if the policy has admitted it since, which an override bypasses. A refresh does
        # not move that time while the region waits, because it is part of the denied request.
        f"&& (oldObject == null || {_WAS_OVERRIDDEN} || variables.isEarlierEnvironment "
        f"|| {_applied_at('oldObject')} < variables.changedAt + variables.soak)"
    ),
    "healthySince": (
        f"[variables.changedAt, timestamp(params.status.health.?lastTransitionTime.orValue({_NEVER}))].max()"
    ),
    "longestSoak": _seconds(f"variables.soak.getSeconds() * {order.MAX_SOAKS}"),
    "finalPart": _seconds(
        f"[variables.soak.getSeconds() / {order.FINAL_PART_DIVISOR}, {order.MAX_FINAL_PART_SECONDS}].min()"
    ),
    # `order.soak_end` computes the same time.
    "soakEnd": (
        "[[variables.healthySince + variables.soak, variables.changedAt + variables.longestSoak].min(), "
        "variables.healthySince + variables.finalPart].max()"
    ),
    "now": NOW,
}

_RESPONSE: Final = {
    # Add-ons, and Applications that NovaCron 3.5 generated, request no refresh.
    # A rollout cannot refresh another environment, whose record waits for the response instead.
    "needsResponse": (
        f"variables.needsSoak && {_has_annotation('object', labels.REFRESH)} "
        "&& !variables.isEarlierEnvironment"
    ),
    "requestedAt": _applied_at("params"),
    "hasResponded": (
        f"{_has_annotation('params', labels.REFRESH)} "
        # A slow refresh is pending at every retry. Its time moves only if the previous one has finished,
        # and that one was requested a retry earlier.
        "? variables.requestedAt >= variables.soakEnd + duration('2m') "
        ": variables.requestedAt >= variables.soakEnd"
    ),
    # A rollout that self-heals one Application does not apply the others, so it would wait forever.
    "isProbed": (
        f"{_has_annotation('params', labels.REFRESH)} "
        "|| variables.now < variables.requestedAt + duration('10m')"
    ),
}
"""Whether Argo CD has reached the earlier region after its soak.

Health and `reconciledAt` come from caches that outlive the connection. Each attempt of a rollout therefore
applies the refresh annotation. Argo CD then sends a dry run of every object to the region, and removes the
annotation when it has reported the result, which is Unknown after a failure.
"""

_OBSTACLES: Final = {
    _has_annotation("params", labels.OVERRIDE): "'is under an override'",
    "variables.isEarlierEnvironment && !variables.hasRelease": "'does not have this release yet'",
    "!variables.isEarlierEnvironment && !variables.hasCommit": "'does not have this commit yet'",
    "has(params.operation)": "'is syncing'",
    "variables.sync.status != 'Synced'": "'is ' + string(variables.sync.status)",
    "variables.hasFailed": "'failed its last sync'",
    "variables.health != 'Healthy'": "'is ' + string(variables.health)",
    "variables.needsSoak && variables.now < variables.soakEnd": "'soaks until ' + string(variables.soakEnd)",
    "variables.needsResponse && variables.isProbed && !variables.hasResponded": (
        "'has not responded since its soak ended'"
    ),
}
"""Each condition under which an earlier region holds the commit back, with its description."""


def shard_label(environment: str, layer_or_chart: str) -> dict[str, str]:
    """Return the label that subjects the Applications of one rollout or add-on to the policy.

    Environments that wait for each other all use the name of the first one.
    """
    return {labels.ORDER_SHARD: str(zlib.crc32(f"{environment}/{layer_or_chart}".encode()) % _SHARDS)}


def region_order_policy(namespace: str) -> list[Manifest]:
    first_obstacle = "".join(f"{condition} ? {reason} : " for condition, reason in _OBSTACLES.items()) + "''"
    message = "'waiting for ' + string(params.metadata.name) + ', which ' + variables.obstacle"
    writes = match_writes(API_VERSION, "applications")
    writes["resourceRules"] += match_writes(records.API_VERSION, records.PLURAL)["resourceRules"]
    policy, binding = validating_policy(
        f"{denials.ORDER_POLICY}-{namespace}",
        component=COMPONENT,
        requests=writes,
        conditions={"promotes": _PROMOTES},
        variables={**_ORDER, **_STATE, **_SOAK, **_RESPONSE, "obstacle": first_obstacle},
        validations=[
            {
                "expression": "variables.wavesAhead <= 0 || variables.obstacle == ''",
                "messageExpression": message,
                "reason": "Forbidden",
            }
        ],
        namespaces=(namespace,),
    )
    policy["spec"]["paramKind"] = dict(_PARAMETERS)
    return [policy, *shard_bindings(binding)]


def shard_bindings(template: Manifest) -> list[Manifest]:
    """Return a copy of the binding for each shard, whose Applications are its objects and its parameters."""
    return [_for_shard(template, shard) for shard in range(_SHARDS)]


def _for_shard(template: Manifest, shard: int) -> Manifest:
    selector = {"matchLabels": {labels.ORDER_SHARD: str(shard)}}
    binding = deepcopy(template)
    binding["metadata"]["name"] += f".{shard}"  # a namespace has no dot, so the names cannot collide
    binding["spec"]["matchResources"].setdefault("objectSelector", {}).update(selector)
    # The first Application of a shard has no parameters.
    binding["spec"]["paramRef"] = {"selector": selector, "parameterNotFoundAction": "Allow"}
    return binding
