import pytest

HOURLY, DAILY = (f"Schedule.velero.io velero/novacron-{name}-backup" for name in ("hourly", "daily-full"))
CLAIM = "PersistentVolumeClaim shop/files"
RULES = ("backup-skips-volume", "backup-exclusion-ignored")


@pytest.fixture
def shop(baseline):
    """Return a cluster with a team's PVC, which only the daily Schedule includes."""
    baseline.put(HOURLY, "spec.template", {"includedNamespaces": ["novacron"]})
    baseline.put(DAILY, "spec.template", {"includedNamespaces": ["sho*"]})
    baseline.add("{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: files, namespace: shop}}")
    return baseline


def messages(shop):
    return [each.message for each in shop.findings() if each.rule in RULES]


def mount(shop, kind, **metadata):
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "files"}}]
    shop.objects.append(
        {
            "apiVersion": "batch/v1" if kind == "Job" else "apps/v1",
            "kind": kind,
            "metadata": {"name": "web", "namespace": "shop"},
            "spec": {"template": {"metadata": metadata, "spec": {"volumes": volumes}}},
        }
    )


def use_local_path(shop, annotations):
    metadata = f"{{name: path, annotations: {{{annotations}}}}}"
    header = "apiVersion: storage.k8s.io/v1, kind: StorageClass"
    shop.add(f"{{{header}, metadata: {metadata}, provisioner: rancher.io/local-path}}")
    shop.put(CLAIM, "spec.storageClassName", "path")


@pytest.mark.parametrize(
    ("field", "value", "expected"),
    [
        ("spec.template.includedNamespaces", ["blog"], "no active Schedule includes shop"),
        ("spec.paused", True, "no active Schedule"),
        ("spec.template.labelSelector", {"matchLabels": {"backup": "yes"}}, "label selector"),
        ("spec.template.excludedResources", ["pvc"], "resource filter"),
    ],
)
def test_volume_in_no_schedule_is_reported_once_unless_it_opts_out(shop, field, value, expected):
    shop.put(DAILY, field, value)
    (message,) = messages(shop)
    assert expected in message

    shop.put(CLAIM, "metadata.labels", {"velero.io/exclude-from-backup": "true"})
    assert messages(shop) == []


def test_volume_of_a_selected_pod_is_in_the_schedule(shop):
    shop.put(DAILY, "spec.template.labelSelector", {"matchLabels": {"backup": "yes"}})
    mount(shop, "Deployment", labels={"backup": "yes"})
    assert messages(shop) == []


@pytest.mark.parametrize(("source", "findings"), [("hostPath", 1), ("local", 0)])
@pytest.mark.parametrize(
    ("claim", "volume"),
    [
        ({"volumeName": "disk"}, ""),
        ({"storageClassName": "manual"}, "storageClassName: manual"),
        ({}, "claimRef: {namespace: shop, name: files}"),
    ],
)
def test_host_path_volume_is_reported_at_its_claim(shop, source, findings, claim, volume):
    spec = f"{{{source}: {{path: /data}}, {volume}}}"
    shop.add(f"{{apiVersion: v1, kind: PersistentVolume, metadata: {{name: disk}}, spec: {spec}}}")
    shop.put(CLAIM, "spec", claim)
    assert shop.locations("backup-skips-volume") == [(CLAIM, "metadata")] * findings


def test_local_path_provisioner_is_reported_until_it_creates_local_volumes(shop):
    use_local_path(shop, "")
    assert "hostPath" in shop.message("backup-skips-volume")
    shop.put(CLAIM, "metadata.annotations", {"volumeType": "local"})
    assert messages(shop) == []


def test_local_volume_needs_a_pod_that_keeps_running(shop):
    use_local_path(shop, "defaultVolumeType: local")
    mount(shop, "Job")
    assert "only Jobs" in shop.message("backup-skips-volume")
    mount(shop, "Deployment")
    assert messages(shop) == []


def test_annotated_job_is_reported_until_the_policy_overrides_it(shop):
    mount(shop, "Job", annotations={"backup.velero.io/backup-volumes": "data"})
    assert "remove the annotation" in shop.message("backup-skips-volume")
    metadata = "{name: ceph, labels: {velero.io/csi-volumesnapshot-class: 'true'}}"
    shop.add(f"{{apiVersion: snapshot.storage.k8s.io/v1, kind: VolumeSnapshotClass, metadata: {metadata}}}")
    assert messages(shop) == []


@pytest.mark.parametrize(("other", "findings"), [("StatefulSet", 1), ("Job", 0)])
def test_exclusion_is_reported_if_a_running_pod_disagrees_until_a_label_decides(shop, other, findings):
    mount(shop, "Deployment", annotations={"backup.velero.io/backup-volumes-excludes": "tmp,data"})
    mount(shop, other)
    assert shop.locations("backup-exclusion-ignored") == [(CLAIM, "metadata")] * findings

    shop.put(CLAIM, "metadata.labels", {"velero.io/exclude-from-backup": "false"})
    assert messages(shop) == []
