"""The admission policy that keeps a region at its release or chart version during a freeze.

It reads the freezes from the Application that a rollout submits. A freeze therefore applies to the commit
that adds it, and not to the commit that lifts it.

Argo CD's sync windows are not used. They have no year, stop self-heal and overrides, and interrupt a sync
between two of its waves.
"""

from __future__ import annotations

import json
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.argocd import denials
from charts_py.contract.manifest import Manifest
from charts_py.contract.settings.freeze import WEEKDAYS
from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.resources.argocd.order_policy import CHANGES_RELEASE, NOW, annotation_of, label_of
from charts_py.resources.argocd.projects import API_VERSION, COMPONENT

_MINUTES_PER_DAY: Final = 24 * 60
_MINUTES_PER_WEEK: Final = 7 * _MINUTES_PER_DAY

_CHANGES_CHART: Final = " || ".join(
    f"object.spec.?source.?{key} != oldObject.spec.?source.?{key}"
    for key in ("targetRevision", "repoURL", "helm")
)

_CONDITIONS: Final = {
    "has-freezes": f"{annotation_of('object', labels.FREEZES)}.hasValue()",
    "not-an-override": f"!{annotation_of('object', labels.OVERRIDE)}.hasValue()",
    # Argo CD compares the rollout with Git by a dry run of every wave.
    "not-a-dry-run": "!request.dryRun",
    "changes-region": (
        f"oldObject == null || ({CHANGES_RELEASE}) "
        "|| object.spec.?destination != oldObject.spec.?destination "
        f"|| ({label_of('object', labels.PART)} == '{names.ADD_ONS}' && ({_CHANGES_CHART}))"
    ),
}

# The fields of one entry of the annotation.
_NAME, _START, _END, _ZONE = (f"freeze[{index}]" for index in range(4))


def _now(method: str) -> str:
    return f"variables.now.{method}({_ZONE})"


def _minute_of_week(time: str) -> str:
    day = f"{json.dumps(WEEKDAYS)}.indexOf({time}.substring(0, 3))"
    return f"({day} * {_MINUTES_PER_DAY} + int({time}.substring(4, 6)) * 60 + int({time}.substring(7)))"


def _since_weekly_start(minute: str) -> str:
    return f"({minute} - {_minute_of_week(_START)} + {_MINUTES_PER_WEEK}) % {_MINUTES_PER_WEEK}"


def _digits(time: str) -> str:
    """Convert `2030-12-20 18:00` to 203012201800."""
    return f"int({time}.replace('-', '').replace(' ', '').replace(':', ''))"


_CURRENT_MINUTE: Final = (
    f"{_now('getDayOfWeek')} * {_MINUTES_PER_DAY} + {_now('getHours')} * 60 + {_now('getMinutes')}"
)
_CURRENT_DIGITS: Final = (
    f"((({_now('getFullYear')} * 100 + {_now('getMonth')} + 1) * 100 + {_now('getDate')}) * 100 "
    f"+ {_now('getHours')}) * 100 + {_now('getMinutes')}"
)
_APPLIES: Final = (
    f"{_START}.contains('-') "
    f"? {_digits(_START)} <= {_CURRENT_DIGITS} && {_CURRENT_DIGITS} < {_digits(_END)} "
    f": {_since_weekly_start(_CURRENT_MINUTE)} < {_since_weekly_start(_minute_of_week(_END))}"
)
"""`contract/argocd/freezes.py` makes the same decision."""

_VARIABLES: Final = {
    "now": NOW,
    "freezes": f"object.metadata.annotations['{labels.FREEZES}'].split(';').map(entry, entry.split(','))",
    "active": (
        f"variables.freezes.map(freeze, {_APPLIES}, {_NAME} + ' until ' + {_END} + ' (' + {_ZONE} + ')')"
    ),
}


def freeze_policy(namespace: str) -> list[Manifest]:
    """Return the policy. Every hub has it, so that a merge is enough to start the first freeze."""
    validation = forbid_unless("size(variables.active) == 0", "the environment is frozen")
    validation["messageExpression"] = "'the environment is frozen by ' + variables.active.join(' and ')"
    return validating_policy(
        f"{denials.FREEZE_POLICY}-{namespace}",
        component=COMPONENT,
        requests=match_writes(API_VERSION, "applications"),
        conditions=_CONDITIONS,
        variables=_VARIABLES,
        validations=[validation],
        namespaces=(namespace,),
    )
