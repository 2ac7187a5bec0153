from charts_py.contract.manifest import ObjectId


def test_object_id_ignores_api_version():
    old = {"apiVersion": "apps/v1beta1", "kind": "Deployment", "metadata": {"name": "a", "namespace": "b"}}
    new = {**old, "apiVersion": "apps/v1"}

    assert ObjectId.of(old) == ObjectId.of(new)


def test_object_id_round_trips_through_str_and_read():
    for text in (
        "Deployment.apps novacron/novacron-api",
        "Namespace novacron",
        "StorageClass.storage.k8s.io a",
    ):
        assert str(ObjectId.read(text)) == text
    assert ObjectId.read("novacron-api") is None
