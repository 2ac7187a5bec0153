"""Change the backup schedules with settings and with patches, and read what synth and diff say."""

import pytest
import yaml

from tests.in_process_cli import novacron
from tests.repository import Repository, run_program

pytestmark = pytest.mark.slow

FLEET = """\
environment: lab
version: 3.7.0
regions: [{name: eu-1, provider: aws}]
defaults:
  monitoring: {prometheus: true}
  backup:
    enabled: true
    bucket: {name: backups, region: eu-west-1}
    crossRegion: {name: offsite, region: eu-north-1}
    schedules: {%s}
  patches:
    Schedule/novacron-%s-backup:
      spec: {useOwnerReferencesInBackup: false, %s}
"""


def synth(root, schedules="", patch="", patched="hourly", code=0):
    (root / "fleet").mkdir(exist_ok=True)
    (root / "fleet/lab.yaml").write_text(FLEET % (schedules, patched, patch))
    result = novacron(Repository(root=root), "synth", "--all-warnings")
    assert result.returncode == code, result.stderr
    return result.stdout + result.stderr


def test_schedules_on_the_hour_get_their_own_minutes_and_retention(tmp_path):
    output = synth(
        tmp_path,
        "hourly: {retentionDays: 2}, daily: {schedule: '0 2 * * *'}, "
        "crossRegion: {schedule: '0 3 * * 0', retentionDays: 365}",
    )
    specs = [yaml.safe_load(file.read_text())["spec"] for file in tmp_path.glob("generated/**/Schedule.*")]
    assert {spec["schedule"]: spec["template"]["ttl"] for spec in specs} == {
        "0 * * * *": "48h0m0s",
        "1 2 * * *": "720h0m0s",
        "1 3 * * 0": "8760h0m0s",
    }
    assert "Schedule.velero.io" not in output
    # The CRD of an earlier release would reject the key.
    (region,) = tmp_path.glob("generated/**/NovaCronRegion.*")
    assert "schedules" not in yaml.safe_load(region.read_text())["spec"]["backup"]


@pytest.mark.parametrize(
    ("patched", "patch", "message"),
    [
        (
            "hourly",
            "schedule: '0 */6 * * *'",
            "6h0m apart, but NovaCronBackupLate expects a backup within 2h",
        ),
        ("cross-region", "schedule: '@every 168h'", "set backup.schedules.crossRegion.schedule"),
        ("daily-full", "schedule: '5 24 * * *'", "Velero cannot run this schedule"),
        ("hourly", "paused: true", "the schedule is paused"),
    ],
)
def test_patch_that_contradicts_the_alert_is_reported_at_its_line(tmp_path, patched, patch, message):
    output = synth(tmp_path, patch=patch, patched=patched)
    assert output.count("fleet/lab.yaml:13: backup-alert-mismatch") == 1
    assert message in output


def test_patch_that_agrees_with_the_alert_gets_no_warning(tmp_path):
    output = synth(tmp_path, "hourly: {schedule: '0 */6 * * *'}", "schedule: '@every 6h'")
    assert "backup-alert-mismatch" not in output


def test_retention_that_ends_before_the_next_backup_is_an_error_at_its_setting(tmp_path):
    output = synth(tmp_path, "daily: {schedule: '20 2 * * 0', retentionDays: 7}", code=1)
    assert "backup-retention-too-short" in output
    assert "fleet/lab.yaml:10" in output
    assert "backup.schedules.daily.retentionDays to at least 8" in output


def test_patched_retention_in_days_is_an_error(tmp_path):
    assert "the retention cannot be read" in synth(tmp_path, patch="template: {ttl: 30d}", code=1)


@pytest.mark.parametrize("schedule", ["0 24 * * *", "0 */24 * * *", "0 2 1 * *", "hourly"])
def test_unsupported_schedule_setting_is_an_error_with_an_example(tmp_path, schedule):
    assert "0 */6 * * *" in synth(tmp_path, f"daily: {{schedule: '{schedule}'}}", code=2)


def test_diff_reports_a_shortened_retention(tmp_path):
    synth(tmp_path)
    for command in ("init", "add .", "-c user.name=test -c user.email=test@example.com commit -m base"):
        run_program("git", *command.split(), cwd=tmp_path).check_returncode()
    synth(tmp_path, "daily: {retentionDays: 3}")

    report = novacron(Repository(root=tmp_path), "diff", "HEAD").stdout
    assert "retention changes from 720h0m0s to 72h0m0s" in report


@pytest.mark.parametrize(("deleted", "fires"), [("hourly", True), ("daily-full", False)])
def test_deleted_schedule_is_reported_at_its_patch_if_the_alert_would_fire(tmp_path, deleted, fires):
    fleet = (FLEET % ("", deleted, "")).partition("spec:")[0] + "$patch: delete\n"
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(fleet)

    result = novacron(Repository(root=tmp_path), "synth", "--all-warnings")
    assert result.returncode == 0, result.stderr
    assert ("fleet/lab.yaml:13: backup-alert-mismatch" in result.stdout) == fires


@pytest.mark.parametrize(
    ("setting", "has_snapshots"),
    [
        ("snapshotVolumes: true", True),
        ("snapshotVolumes: false", False),
        ("defaultVolumesToFsBackup: true", False),
    ],
)
def test_volume_policy_does_not_override_a_patched_backup_method(tmp_path, setting, has_snapshots):
    synth(tmp_path, patch=f"template: {{{setting}}}")
    (policy,) = tmp_path.glob("generated/**/ConfigMap_velero_*volume-policy*")
    assert ("type: snapshot" in policy.read_text()) == has_snapshots
