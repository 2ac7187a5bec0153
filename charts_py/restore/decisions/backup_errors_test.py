from dataclasses import replace

import pytest

from charts_py.restore.decisions.backup_errors import gaps
from charts_py.restore.decisions.inventory import BackupContents
from charts_py.restore.decisions.progress import Request
from charts_py.restore.decisions.selection import Backup, choose
from tests.lab import lab

NAMESPACES = {name: {"metadata": {"uid": name}} for name in ("novacron", "shop", "lost")}
ACTION = "error executing custom action (groupResource=persistentvolumeclaims, namespace=shop, name=new): "
UNUSED = {"velero": [f"{ACTION}PVC shop/new has no volume backing this claim"]}
LOOKUP = "error: /failed to get PVC new for Volume lost/data: "


@pytest.mark.parametrize(
    ("count", "errors", "failed_uploads", "expected"),
    [
        (1, UNUSED, [], "none"),
        (2, UNUSED, [], "unknown"),
        (2, UNUSED, ["shop"], "surviving-teams"),
        (2, UNUSED, ["novacron"], "unknown"),
        (1, {"velero": [f"{ACTION}timeout"]}, [], "surviving-teams"),
        (1, {"namespaces": {"lost": ["hook failed"]}}, [], "teams"),
        (1, {"velero": ["cannot list Secrets"]}, [], "unknown"),
        (1, {"namespaces": {"lost": [f'{LOOKUP}persistentvolumeclaims "new" not found']}}, [], "none"),
        (1, {"namespaces": {"lost": [f"{LOOKUP}timeout"]}}, [], "teams"),
        (0, {}, [], "unknown"),
    ],
)
def test_every_error_must_be_explained(count, errors, failed_uploads, expected):
    upload = {"result": "failed", "snapshotDataMovementInfo": {}}
    volumes = [upload | {"pvcNamespace": each} for each in failed_uploads]
    backup = BackupContents(objects={"namespaces": NAMESPACES}, volumes=volumes)
    assert gaps(count, {"errors": errors}, backup, [NAMESPACES["shop"]]) == expected


@pytest.mark.parametrize(
    ("loss", "kind", "expected"),
    [
        ("namespace", "surviving-teams", "new"),
        ("namespace", "teams", "old"),
        ("cluster", "surviving-teams", "old"),
        ("cluster", "none", "new"),
        (None, "teams", "new"),
        (None, "unknown", "old"),
    ],
)
def test_default_backup_may_lack_only_data_that_is_not_restored(loss, kind, expected):
    old = Backup(name="old", started_at="1", location="", phase="Completed", has_snapshot=True, data_id="A")
    new = replace(old, name="new", phase="PartiallyFailed", gaps=kind)
    request = Request(source=lab(), target=lab(), loss=loss)
    assert choose(request, [new, old], "B", has_all_buckets=True, is_accepted=False).name == expected
