import enum
from dataclasses import dataclass, field, replace
from typing import Any, Literal

import pytest

from charts_py.fleet.app_values import read_values
from charts_py.fleet.problem import FleetError, headline
from charts_py.fleet.read import read_regions


class Tier(enum.Enum):
    GOLD = "gold"


@dataclass
class Service:
    replicas: int
    tag: str = "1"

    def __post_init__(self):
        if self.replicas < 0:
            raise ValueError("replicas must not be negative")


@dataclass
class Values:
    services: dict[str, Service] = field(default_factory=dict)
    canary: Service | None = None
    hosts: tuple[str, ...] = ()
    level: Literal["debug", "info"] = "info"
    tier: Tier | None = None
    share: float = 0.5
    values: Any = None


@pytest.fixture
def region(tmp_path):
    def read(defaults, override="{}"):
        """The defaults are on line 4, and the override is on line 7."""
        (tmp_path / "lab.yaml").write_text(
            f"environment: lab\nruntime: false\ndefaults:\n  values: {defaults}\n"
            f"regions:\n  - name: one\n    values: {override}\n"
        )
        return read_regions(tmp_path)[0]

    return read


def test_region_overrides_keys_replaces_lists_and_removes_with_null(region):
    merged = region(
        "{services: {web: {replicas: 2, tag: b}}, hosts: [a, b], tier: gold, values: {a: {b: 1, c: 2}}}",
        "{services: {web: {tag: null}}, hosts: [c], share: 1, values: {a: {b: null}}}",
    )
    assert read_values(merged, Values) == Values(
        services={"web": Service(2)}, hosts=("c",), tier=Tier.GOLD, share=1.0, values={"a": {"c": 2}}
    )
    assert read_values(region("{level: debug}", "null"), Values) == Values()


@pytest.mark.parametrize(
    ("defaults", "override", "expected"),
    [
        ("{levle: info}", "{}", "4:12: defaults.values.levle: unknown key; did you mean level?"),
        (
            "{level: info}",
            "{level: loud}",
            "7:21: regions[0].values.level: expected one of debug, info; found",
        ),
        (
            "{services: {a: {replicas: '3'}}}",
            "{}",
            "4:37: defaults.values.services.a.replicas: expected an int",
        ),
        ("{canary: {replicas: true}}", "{}", "canary.replicas: expected an integer; found true"),
        ("{canary: {replicas: 1, tag: 1.10}}", "{}", "put the value in quotes; found the number 1.10"),
        ("{canary: {tag: a}}", "{}", "4:12: defaults.values.canary.replicas: required key is missing"),
        ("{canary: {replicas: -1}}", "{}", "4:20: defaults.values.canary: replicas must not be negative"),
        ("{canary: 3}", "{}", "canary: expected a mapping; found the number 3"),
        ("{hosts: [a, b]}", "{hosts: [a, {}]}", "7:25: regions[0].values.hosts[1]: expected a string"),
        ("{hosts: a}", "{}", "hosts: expected a list"),
        ("{tier: tin}", "{}", "tier: expected one of gold"),
        ("[a]", "{}", "4:11: defaults.values: "),
    ],
)
def test_invalid_value_is_reported_at_its_line(region, defaults, override, expected):
    with pytest.raises(FleetError) as caught:
        read_values(region(defaults, override), Values)
    (problem,) = caught.value.problems
    assert expected in headline(problem)


def test_all_problems_of_values_from_python_name_the_region(region):
    with pytest.raises(
        FleetError, match=r"lab/one: values.hosts: expected a list\nlab/one: values.x: unknown"
    ):
        read_values(replace(region("{}"), values={"x": 1, "hosts": 1}), Values)
