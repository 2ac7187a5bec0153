"""What Argo CD makes of Applications and of our own kinds, by its own interpreter of Lua."""

import json
import subprocess
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from charts_py.resources.argocd import argocd
from charts_py.resources.argocd import rollout as argocd_rollout
from tests.repository import ROOT

pytestmark = pytest.mark.validator

OLD, NEW = "1" * 40, "2" * 40


def health(script: str, **found: Any) -> dict[str, str]:
    question = json.dumps({"script": script, "objects": [found]})
    done = subprocess.run([ROOT / ".novacron/bin/lua-health"], input=question, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    (answer,) = json.loads(done.stdout)
    return dict(answer)


def region(observed: int | None = 2, **conditions: str) -> dict[str, str]:
    """The health of a region of generation 2; conditions: their status by their type."""
    status = {
        "observedGeneration": observed,
        "conditions": [
            {"type": kind, "status": value, "message": f"{kind} is {value}"}
            for kind, value in conditions.items()
        ],
    }
    return health(argocd.SCRIPT, metadata={"generation": 2}, status=status)


@pytest.mark.parametrize(
    ("conditions", "expected"),
    [
        ({"Ready": "True", "Progressing": "False", "Degraded": "False"}, ("Healthy", "Ready is True")),
        ({"Ready": "False", "Progressing": "True", "Degraded": "True"}, ("Degraded", "Degraded is True")),
        (
            {"Ready": "False", "Progressing": "True", "Degraded": "False"},
            ("Progressing", "Progressing is True"),
        ),
    ],
    ids=["ready", "broken, though something moves", "on its way"],
)
def test_a_region_is_as_healthy_as_the_operator_finds_it(conditions, expected):
    found = region(**conditions)
    assert (found["status"], found["message"]) == expected


def test_a_region_waits_until_the_operator_has_seen_its_newest_edit() -> None:
    assert region(observed=1, Ready="True")["status"] == "Progressing"
    found = health(argocd.SCRIPT, metadata={"generation": 1})
    assert found == {"status": "Progressing", "message": "Waiting for the operator"}


def application(*, told=NEW, compared=NEW, sync="Synced", own="Healthy", phase="Succeeded", since=0):
    """The health of an Application; `phase` is that of its last sync. It has been so for `since` seconds."""
    begun = (datetime.now(UTC) - timedelta(seconds=since)).strftime("%Y-%m-%dT%H:%M:%SZ")
    status = {
        "health": {"status": own, "lastTransitionTime": begun},
        "sync": {"status": sync, "revision": compared},
        "operationState": {"phase": phase, "startedAt": begun},
    }
    spec = {"source": {"targetRevision": told}}
    return health(argocd_rollout.HEALTH, spec=spec, status=status)["status"]


def test_an_application_is_healthy_when_the_commit_that_it_was_told_runs() -> None:
    assert application() == "Healthy"
    assert application(own="Progressing") == "Progressing"
    assert application(compared=OLD) == "Progressing"
    assert application(phase="Running") == "Progressing"


@pytest.mark.parametrize(("phase", "expected"), [("Running", "Progressing"), ("Failed", "Degraded")])
def test_a_sync_that_failed_for_good_holds_the_next_regions_back(phase: str, expected: str) -> None:
    assert application(sync="OutOfSync", phase=phase) == expected


@pytest.mark.parametrize("zone", ["UTC", "Asia/Kolkata", "America/Lima"])
@pytest.mark.parametrize("slow", [{"own": "Progressing"}, {"phase": "Running"}])
def test_a_region_that_takes_long_lets_its_rollout_look_for_a_newer_commit(monkeypatch, slow, zone):
    monkeypatch.setenv("TZ", zone)
    assert application(**slow, since=argocd_rollout.PATIENCE - 30) == "Progressing"
    assert application(**slow, since=argocd_rollout.PATIENCE + 30) == "Degraded"
    assert application(since=argocd_rollout.PATIENCE + 30) == "Healthy"


def test_an_application_that_follows_a_branch_is_as_healthy_as_what_it_delivers() -> None:
    assert application(told="main", sync="OutOfSync") == "Healthy"
