from datetime import datetime

import pytest

from charts_py.contract import labels
from charts_py.contract.argocd import freezes
from charts_py.contract.settings.freeze import Freeze

WEEKEND = Freeze(name="weekend", start="Fri 16:00", end="Mon 08:00", time_zone="Europe/Berlin")
HOLIDAY = Freeze(name="holiday", start="2025-12-23 00:00", end="2025-12-27 00:00", time_zone="UTC")
WORKDAYS = Freeze(name="workdays", start="Mon 08:00", end="Fri 16:00", time_zone="Europe/Berlin")


@pytest.mark.parametrize(
    ("now", "names", "until"),
    [
        ("2025-01-10T14:59:59Z", None, None),
        ("2025-01-10T15:00:00Z", ["weekend"], "2025-01-13T07:00:00Z"),
        ("2025-01-13T06:59:59Z", ["weekend"], "2025-01-13T07:00:00Z"),
        ("2025-01-13T07:00:00Z", None, None),
        pytest.param("2025-03-28T15:00:00Z", ["weekend"], "2025-03-31T06:00:00Z", id="summer time starts"),
        pytest.param("2025-12-24T12:00:00Z", ["holiday", "weekend"], "2025-12-29T07:00:00Z", id="no gap"),
        pytest.param("2026-12-23T12:00:00Z", None, None, id="a year later"),
    ],
)
def test_environment_is_frozen_until_no_freeze_applies(now, names, until):
    frozen = freezes.frozen_at([WEEKEND, HOLIDAY], datetime.fromisoformat(now))
    assert (frozen and frozen.to_json()) == (names and {"names": names, "until": until})


def test_freezes_that_cover_the_week_have_no_end():
    frozen = freezes.frozen_at([WEEKEND, WORKDAYS], datetime.fromisoformat("2025-01-11T00:00Z"))
    assert str(frozen) == "frozen by weekend and workdays without an end"


def test_annotation_is_read_back_without_invalid_entries():
    value = freezes.to_annotations([WEEKEND, HOLIDAY])[labels.FREEZES] + ";a,b;c,Fri 16:00,Mon 08:00,No/Where"
    assert freezes.of_application({"metadata": {"annotations": {labels.FREEZES: value}}}) == [
        WEEKEND,
        HOLIDAY,
    ]
