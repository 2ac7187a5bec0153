"""A backup lies in another region for months, and whoever reads its bucket reads every Secret in it. So it
holds none that the operator makes anew."""

from charts_py.contract import labels, names
from charts_py.contract.region import Region
from charts_py.contract.settings.platform import Backup, Bucket
from charts_py.resources.backup import backup
from charts_py.tree.checks.selectors import matches
from dwcp_runtime.operator.kube import kind
from tests.operator.fake_region import operated, until

ISSUED = {
    (kind.OWN_SECRETS, names.OPERATOR_AUTHORITY),
    (kind.SECRETS, names.tls_secret(names.CONSENSUS)),
    (kind.SECRETS, names.tls_secret(names.DWCP)),
}
MADE = {*ISSUED, (kind.SECRETS, names.DWCP_TOKEN)}


def labels_of(played, secrets):
    return [(played.find(of, name) or {"metadata": {}})["metadata"].get("labels", {}) for of, name in secrets]


def left_out(played, secrets):
    return all(each.get(labels.NO_BACKUP) == "true" for each in labels_of(played, secrets))


async def test_the_certificates_of_an_older_version_are_left_out_and_stay_as_they_are(tmp_path):
    async with operated(tmp_path, kinds=["StatefulSet", "DaemonSet"]) as played:
        await until(lambda: left_out(played, ISSUED))
        before = [played.find(of, name) for of, name in ISSUED]
        for (of, _), secret in zip(ISSUED, before, strict=True):
            old = {
                key: value for key, value in secret["metadata"]["labels"].items() if key != labels.NO_BACKUP
            }
            await played.server.put(of.path, {**secret, "metadata": {**secret["metadata"], "labels": old}})
        await until(lambda: left_out(played, ISSUED))
        for (of, name), secret in zip(ISSUED, before, strict=True):
            now = played.find(of, name)
            assert now["data"] == secret["data"]
            assert now["metadata"]["annotations"] == secret["metadata"]["annotations"]


async def test_velero_leaves_out_every_secret_that_the_operator_makes_or_an_older_version_made(tmp_path):
    bucket = Bucket(name="backups", region="lab-1")
    region = Region(
        environment="lab",
        name="lab-1",
        cluster="lab-1",
        version="3.0.0",
        backup=Backup(enabled=True, bucket=bucket, cross_region=bucket),
    )
    schedules = backup.schedules(region)
    assert len(schedules) == 3
    async with operated(tmp_path, kinds=["StatefulSet", "DaemonSet"]) as played:
        await until(lambda: left_out(played, MADE))
        for made in labels_of(played, MADE):
            old = {key: value for key, value in made.items() if key != labels.NO_BACKUP}
            for schedule in schedules:
                assert not matches(schedule["spec"]["template"]["labelSelector"], old)
