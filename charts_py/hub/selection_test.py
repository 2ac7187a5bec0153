from datetime import datetime

import pytest

from charts_py.contract import labels
from charts_py.contract.program.user_error import UserError
from charts_py.hub.progress import find_rollouts
from charts_py.hub.selection import Selection, select
from tests.fakes.live_applications import GOAL, LATER, NEW, OLD, parent, region

SHOP = Selection(layers=["app/shop"], environments=["lab"])


def team(name, environment="lab", health="Healthy"):
    application = region(f"{environment}-{name}", part="app", health={"status": health})
    application["metadata"]["labels"] |= {labels.CHART: name, labels.ENVIRONMENT: environment}
    application["spec"]["project"] = f"{environment}-{name}-project"
    return application


def rollouts(*parents):
    teams = [team("shop"), team("shop-billing", health="Degraded"), team("shop", "test", "Degraded")]
    return find_rollouts([], [*parents, *teams], datetime.fromisoformat(LATER), GOAL)


def awaited(selection, *parents):
    selected = select(rollouts(*parents), selection, GOAL)
    return [each.obstacle.application for each in selected if each.obstacle]


@pytest.mark.parametrize(
    ("selection", "expected"),
    [
        (SHOP, []),
        (Selection(layers=["app/shop"]), ["test-shop"]),
        (Selection(environments=["lab"]), ["lab-shop-billing"]),
        (Selection(layers=["app"]), ["lab-shop-billing", "test-shop"]),
    ],
)
def test_only_selected_rollouts_are_awaited(selection, expected):
    assert awaited(selection) == expected


@pytest.mark.parametrize("environment", ["", "lab"])
@pytest.mark.parametrize("has_error", [False, True])
@pytest.mark.parametrize(
    ("pending", "is_awaited"),
    [
        ("lab-shop-billing", False),
        ("test-shop-project", False),
        ("lab-shop", True),
        ("lab-shop-project", True),
    ],
)
def test_shared_parent_is_awaited_only_for_the_teams_own_objects(environment, has_error, pending, is_awaited):
    shared = parent(NEW, pending, name="shared", part="app")
    shared["metadata"]["labels"][labels.ENVIRONMENT] = environment
    if has_error:
        shared["status"]["conditions"] = [{"type": "ComparisonError", "message": f"Kind/{pending}: denied"}]
    assert awaited(SHOP, shared) == (["shared"] if is_awaited else [])


def test_shared_parent_must_have_seen_the_commit():
    assert awaited(SHOP, parent(OLD, name="shared", part="app"), parent(OLD, name="core")) == ["shared"]


@pytest.mark.parametrize(
    ("selection", "message"),
    [
        (Selection(layers=["shop"]), "'shop' for --layer; use one of: app, app/shop, app/shop-billing$"),
        (Selection(environments=[""]), "'' for --environment; use one of: lab, test$"),
        (
            Selection(layers=["app/shop-billing"], environments=["test"]),
            "in test; use one of: app, app/shop$",
        ),
    ],
)
def test_unknown_value_is_an_error_that_lists_the_known_ones(selection, message):
    with pytest.raises(UserError, match=message):
        selection.validate(rollouts())
