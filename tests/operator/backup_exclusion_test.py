"""Test that backups exclude every Secret that the operator can recreate.

A backup stays in another region for months, and anyone who can read its bucket can read every Secret in it.
"""

from charts_py.contract import labels, names
from charts_py.contract.region import Region
from charts_py.contract.selectors import matches
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.backup import backup
from dwcp_runtime.operator.kube import kind
from tests.harness.wait import until
from tests.operator.fake_region import region_with_operator

ISSUED = {
    (kind.SYSTEM_SECRETS, names.OPERATOR_AUTHORITY),
    (kind.SECRETS, names.tls_secret(names.CONSENSUS)),
    (kind.SECRETS, names.tls_secret(names.DWCP)),
}
CREATED = {*ISSUED, (kind.SECRETS, names.DWCP_TOKEN)}


def labels_of(fake, secrets):
    return [
        (fake.find(secret_kind, name) or {"metadata": {}})["metadata"].get("labels", {})
        for secret_kind, name in secrets
    ]


def are_excluded(fake, secrets):
    return all(each.get(labels.NO_BACKUP) == "true" for each in labels_of(fake, secrets))


async def test_secrets_from_an_older_version_get_the_no_backup_label_and_keep_their_data(tmp_path):
    async with region_with_operator(tmp_path, kinds=["StatefulSet", "DaemonSet"]) as fake:
        await until(lambda: are_excluded(fake, ISSUED))
        before = [fake.find(secret_kind, name) for secret_kind, name in ISSUED]
        for (secret_kind, _), secret in zip(ISSUED, before, strict=True):
            old = {
                key: value for key, value in secret["metadata"]["labels"].items() if key != labels.NO_BACKUP
            }
            await fake.server.put(
                secret_kind.path, {**secret, "metadata": {**secret["metadata"], "labels": old}}
            )
        await until(lambda: are_excluded(fake, ISSUED))
        for (secret_kind, name), secret in zip(ISSUED, before, strict=True):
            current = fake.find(secret_kind, name)
            assert current["data"] == secret["data"]
            assert current["metadata"]["annotations"] == secret["metadata"]["annotations"]


async def test_velero_schedules_exclude_operator_secrets_even_without_the_label(tmp_path):
    bucket = Bucket(name="backups", region="lab-1")
    region = Region(
        environment="lab",
        name="lab-1",
        cluster="lab-1",
        version="3.7.0",
        backup=Backup(enabled=True, bucket=bucket, cross_region=bucket),
    )
    schedules = backup.schedules(region)
    assert len(schedules) == 3
    async with region_with_operator(tmp_path, kinds=["StatefulSet", "DaemonSet"]) as fake:
        await until(lambda: are_excluded(fake, CREATED))
        for secret_labels in labels_of(fake, CREATED):
            old = {key: value for key, value in secret_labels.items() if key != labels.NO_BACKUP}
            for schedule in schedules:
                assert not matches(schedule["spec"]["template"]["labelSelector"], old)
