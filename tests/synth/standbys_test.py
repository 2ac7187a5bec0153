import pytest

from charts_py.causes.findings import with_causes
from charts_py.fleet.check import check_document
from charts_py.fleet.yaml_reader import read_yaml
from charts_py.validation.checks import severity, standbys

FLEET = """\
environment: lab
version: 3.7.0
defaults:
  backup: {enabled: true, bucket: {name: backups, region: east}}
regions:
  - {name: a, postgresql: {}}
  - {name: b, %s}
"""


def findings(second_region):
    source = check_document(read_yaml((FLEET % second_region).encode(), "lab.yaml"), "lab")
    for region in source.environment.regions:
        assert not list(severity.invalid_settings(region.path, region.checks))
    return with_causes(standbys.findings(source.environment.regions), [source])


@pytest.mark.parametrize(
    ("second_region", "lines"),
    [
        ("postgresql: {replicaOf: a}", {}),
        ("", {"lab/a": 6}),
        ("postgresql: {}", {"lab/a": 6, "lab/b": 7}),
        ("postgresql: {promotedFrom: a}", {"lab/a": 6, "lab/b": 7}),
    ],
)
def test_each_writable_database_without_a_standby_is_reported_at_its_setting(second_region, lines):
    assert {finding.cluster: finding.cause.line for finding in findings(second_region)} == lines


def test_advice_starts_with_backups_if_a_standby_would_have_no_archive_to_read():
    with_archive, without = findings("postgresql: {}, backup: {enabled: false}")
    assert "Set postgresql.replicaOf to 'a' in another region" in with_archive.message
    assert "Enable backup" in without.message


def test_one_region_can_accept_the_risk():
    accepted = findings("postgresql: {}, checks: {rules: {postgresql-standby-missing: ignore}}")
    assert [finding.severity for finding in accepted] == ["warning", "ignore"]


@pytest.mark.parametrize(("in_region", "reported"), [("false", ["lab/a"]), ("true", ["lab/a", "lab/b"])])
def test_archive_in_another_region_replaces_a_standby(in_region, reported):
    backup = "backup: {crossRegion: {name: far, region: west}}"
    found = findings(f"postgresql: {{archiveInRegion: {in_region}}}, {backup}")
    assert [finding.cluster for finding in found] == reported
