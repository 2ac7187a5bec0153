"""A database's major upgrade is a warning if it keeps its volume."""

import pytest

from tests.fakes.reviewed_change import ratings, workload


def database(image, source="persistentVolumeClaim: {claimName: data}", directory="data"):
    container = f"{{name: db, image: '{image}', volumeMounts: [{{name: a, subPath: {directory}}}]}}"
    return [workload("db", f"containers: [{container}]\nvolumes: [{{name: a, {source}}}]")]


@pytest.mark.parametrize(
    ("old", "new"),
    [("postgres:16.4", "postgres:17-alpine"), ("pgvector:pg16", "pgvector:pg17"), ("mongo:6.0", "mongo:8.0")],
)
def test_major_upgrade_on_the_old_volume_is_a_warning(old, new):
    assert ratings(database(old), database(new)) == {"warning major-version"}


def test_upgrade_without_old_data_is_a_notice():
    notice = {"notice major-version"}
    assert ratings(database("postgres:16", "emptyDir: {}"), database("postgres:17", "emptyDir: {}")) == notice
    assert ratings(database("postgres:16"), database("postgres:17", directory="new")) == notice
    assert not ratings(database("postgres:16.4"), database("postgres:16.5"))


@pytest.mark.parametrize(
    ("older", "newer"), [("2025.3.0", "2026.10.1"), ("2.0.0-rc.1", "2.0.0"), ("2.0.0-rc.9", "2.0.0-rc.10")]
)
def test_calendar_version_or_prerelease_is_a_risk_only_as_a_downgrade(older, newer):
    old, new = database(f"ledger:{older}"), database(f"ledger:{newer}")
    assert ratings(new, old) == {"warning older-version"}
    assert ratings(old, new) == set()
