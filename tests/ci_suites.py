"""Print the suites that `.ci/slow-suites` samples, as `NAME=SECONDS`. Every e2e scenario is one of them."""

from typing import Final

from tests.e2e.__main__ import SCENARIOS

OTHER_SUITES: Final = ("consensus", "long-tests")
DEFAULT_SECONDS: Final = 400
SECONDS: Final = {
    "add-ons": 470,
    "application-sets": 90,
    "argo": 650,
    "bad-days": 900,
    "failed-releases": 850,
    "procedures": 350,
    "older-upgrades": 600,
    "consensus": 240,
    "delivery": 450,
    "everything": 150,
    "history": 360,
    "long-tests": 480,
    "operator": 220,
    "regions": 450,
    "render": 120,
    "security": 120,
    "strategies": 120,
    "stuck-syncs": 90,
    "upgrade": 420,
    "vms": 450,
}
"""The approximate duration on two cores. A suite that is not listed counts with the default."""


def durations() -> dict[str, int]:
    return {name: SECONDS.get(name, DEFAULT_SECONDS) for name in (*SCENARIOS, *OTHER_SUITES)}


if __name__ == "__main__":
    for suite, seconds in durations().items():
        print(f"{suite}={seconds}")
