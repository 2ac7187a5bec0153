"""The constraints of the kinds that create and scale pods."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from charts_py.contract.accessors import integer, mapping, text
from charts_py.validation.fields.formats import (
    DNS_LABEL,
    INT32,
    NOT_NEGATIVE,
    PATH_SEGMENT,
    POSITIVE,
    SECONDS,
    matching,
    non_negative_quantity,
    one_of,
    or_empty,
    positive_quantity,
    text_format,
)
from charts_py.validation.fields.pods import POD_SPEC, POD_SPEC_WITH_HOSTNAME
from charts_py.validation.fields.shared import CLAIM_SPEC, SELECTOR
from charts_py.validation.fields.table import (
    Fields,
    Invalid,
    Section,
    SectionCheck,
    is_set,
    not_empty,
    only_if,
    required,
    required_if,
)

_ZERO: Final = (0, "0%")
_DEFAULT_PROGRESS_SECONDS: Final = 600
_TEMPLATE: Final = Fields(required("spec"), spec=POD_SPEC_WITH_HOSTNAME)


def _pods_have_no_deadline(spec: Section) -> Iterator[Invalid]:
    field = "template.spec.activeDeadlineSeconds"
    if is_set(spec, field):
        yield Invalid(field, "only a Pod or a Job can have a deadline", "remove the field")


def _deadline_exceeds_ready_time(spec: Section) -> Iterator[Invalid]:
    deadline = integer(spec, "progressDeadlineSeconds", default=_DEFAULT_PROGRESS_SECONDS)
    if deadline <= integer(spec, "minReadySeconds", default=0):
        yield Invalid("progressDeadlineSeconds", f"{deadline} does not exceed minReadySeconds", "raise it")


def _rollout_can_start(update: Section) -> Iterator[Invalid]:
    if update.get("maxSurge") in _ZERO and update.get("maxUnavailable") in _ZERO:
        yield Invalid("", "maxSurge and maxUnavailable are both 0", "raise one of them")


def _surges_or_stops_pods(strategy: Section) -> Iterator[Invalid]:
    update = mapping(strategy, "rollingUpdate")
    surges = update.get("maxSurge") not in (None, *_ZERO)
    stops_pods = update.get("maxUnavailable") not in _ZERO
    if surges == stops_pods and strategy.get("type") != "OnDelete":
        problem = "exactly one of maxSurge (default 0) and maxUnavailable (default 1) must be 0"
        yield Invalid("rollingUpdate", problem, "set both")


REPLICA_SET_SPEC: Final = Fields(
    _pods_have_no_deadline,
    replicas=NOT_NEGATIVE,
    minReadySeconds=NOT_NEGATIVE,
    selector=SELECTOR,
    template=_TEMPLATE,
)


def _own_pods_are_valid(rollout: Section) -> list[Invalid]:
    """The API server refuses the Rollout's ReplicaSets. With `workloadRef`, its own template is unused."""
    return [] if is_set(rollout, "workloadRef") else REPLICA_SET_SPEC.problems(rollout)


ROLLOUT_SPEC: Final = Fields(_own_pods_are_valid)
_STRATEGY: Final = Fields(only_if("type", (None, "RollingUpdate"), "rollingUpdate"))
DEPLOYMENT_SPEC: Final = REPLICA_SET_SPEC.extended(
    _deadline_exceeds_ready_time,
    revisionHistoryLimit=NOT_NEGATIVE,
    strategy=_STRATEGY.extended(rollingUpdate=Fields(_rollout_can_start)),
)
DAEMON_SET_SPEC: Final = REPLICA_SET_SPEC.extended(
    revisionHistoryLimit=NOT_NEGATIVE, updateStrategy=Fields(_surges_or_stops_pods)
)
STATEFUL_SET_SPEC: Final = REPLICA_SET_SPEC.extended(
    ordinals=Fields(start=NOT_NEGATIVE),
    serviceName=or_empty(DNS_LABEL),
    template=_TEMPLATE.extended(spec=POD_SPEC),
    updateStrategy=_STRATEGY.extended(
        type=or_empty(one_of("RollingUpdate", "OnDelete", "Recreate")),
        rollingUpdate=Fields(partition=NOT_NEGATIVE),
    ),
    volumeClaimTemplates=Fields(required("spec"), spec=CLAIM_SPEC),
)

JOB_SPEC: Final = Fields(
    only_if("completionMode", ("Indexed",), "backoffLimitPerIndex", "maxFailedIndexes", "successPolicy"),
    not_empty("completionMode"),
    activeDeadlineSeconds=SECONDS,
    backoffLimit=NOT_NEGATIVE,
    completions=NOT_NEGATIVE,
    parallelism=NOT_NEGATIVE,
    ttlSecondsAfterFinished=NOT_NEGATIVE,
    managedBy=text_format("controller name", "use the form DOMAIN/NAME", matching(".+/.+", 63)),
    podReplacementPolicy=one_of("Failed", "TerminatingOrFailed"),
    template=_TEMPLATE,
)

_CRON_RANGES: Final = (range(60), range(24), range(1, 32), range(1, 13), range(7))
_CRON_NAMES: Final = (
    "",
    "",
    "",
    "jan feb mar apr may jun jul aug sep oct nov dec",
    "sun mon tue wed thu fri sat",
)


def _is_schedule(schedule: str) -> bool:
    if schedule.startswith("@"):
        return bool(
            re.fullmatch("@(yearly|annually|monthly|weekly|daily|midnight|hourly|every .+)", schedule)
        )
    fields = schedule.lower().split()
    return len(fields) == len(_CRON_RANGES) and all(
        map(_is_cron_field, fields, _CRON_RANGES, _CRON_NAMES, strict=True)
    )


def _is_cron_field(field: str, allowed: range, names: str) -> bool:
    for number, name in enumerate(names.split(), allowed.start):
        field = field.replace(name, str(number))
    for part in filter(None, field.split(",")):
        match = re.fullmatch(r"(?:[*?]|(\d{1,9})(?:-(\d{1,9}))?)(?:/0*[1-9]\d*)?", part)
        if match is None:
            return False
        if match[1] and not allowed.start <= int(match[1]) <= int(match[2] or match[1]) < allowed.stop:
            return False
    return True


CRON_JOB_SPEC: Final = Fields(
    schedule=text_format(
        "schedule", "use five fields such as `0 3 * * 0`, and set a time zone in timeZone", _is_schedule
    ),
    # The list of zones differs between computers, so only the form is checked.
    timeZone=text_format(
        "time zone", "use a name such as Europe/Berlin", matching(r"(?!Local$)[A-Z][-+\w/]*")
    ),
    startingDeadlineSeconds=SECONDS,
    successfulJobsHistoryLimit=NOT_NEGATIVE,
    failedJobsHistoryLimit=NOT_NEGATIVE,
    jobTemplate=Fields(required("spec"), spec=JOB_SPEC),
)


def _source_matches_type(metric: Section) -> Iterator[Invalid]:
    kind = text(metric, "type")
    field = kind[:1].lower() + kind[1:]
    if field in _METRIC_SOURCES and field not in metric:
        yield Invalid("type", f"the type {kind} needs the field {field}", "correct the type")


def _exactly_one(first: str, second: str) -> SectionCheck:
    def check(target: Section) -> Iterator[Invalid]:
        if is_set(target, first) == is_set(target, second):
            yield Invalid("", f"it needs either {first} or {second}", "set exactly one of them")

    return check


def _metric_source(*target_checks: SectionCheck) -> Fields:
    target = Fields(
        *target_checks, averageUtilization=POSITIVE, averageValue=positive_quantity, value=positive_quantity
    )
    return Fields(not_empty("name"), metric=Fields(name=PATH_SEGMENT), target=target)


_RESOURCE_METRIC: Final = _metric_source(_exactly_one("averageUtilization", "averageValue"))
_METRIC_SOURCES: Final = {
    "resource": _RESOURCE_METRIC,
    "containerResource": _RESOURCE_METRIC,
    "pods": _metric_source(required("averageValue")),
    "object": _metric_source(required_if("averageValue", (None,), "value")),
    "external": _metric_source(_exactly_one("value", "averageValue")),
}
_SCALING_RULES: Final = Fields(not_empty("selectPolicy", "policies"), tolerance=non_negative_quantity)
HPA_SPEC: Final = Fields(
    scaleTargetRef=Fields(
        required_if("kind", ("Deployment", "StatefulSet"), "apiVersion"), kind=PATH_SEGMENT, name=PATH_SEGMENT
    ),
    maxReplicas=INT32,
    metrics=Fields(_source_matches_type, **_METRIC_SOURCES),
    behavior=Fields(scaleUp=_SCALING_RULES, scaleDown=_SCALING_RULES),
)
