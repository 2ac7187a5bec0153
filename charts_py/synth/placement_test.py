from charts_py import ObjectId, Region, RegionApp
from charts_py.charts.manifests import Synthesized
from charts_py.synth.placement import place_objects
from charts_py.validation.schemas.check import SchemaCheck


def config_map(name):
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "shop"}}


def place(tmp_path, objects, *, generated=False, **settings):
    """Place the objects of an app, which are given by construct path. NovaCron built `generated` ones."""
    app = RegionApp(Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0", **settings))
    synthesized = [
        Synthesized(path, manifest, manifest if generated else None) for path, manifest in objects.items()
    ]
    return place_objects(app, synthesized, SchemaCheck(tmp_path))


def test_deleting_patch_omits_an_object_of_the_app_but_existing_does_not(tmp_path):
    placement = place(
        tmp_path,
        {f"shop/{name}": config_map(name) for name in ("deleted", "existing", "plain")},
        patches={"ConfigMap/deleted": {"$patch": "delete"}},
        existing={"ConfigMap shop/existing": "the shop team"},
    )
    assert [placed.path for placed in placement.objects] == ["shop/existing", "shop/plain"]
    assert placement.omitted == {ObjectId.of(config_map("deleted"))}


def test_generated_policy_in_a_platform_namespace_is_synced_by_the_core_application(tmp_path):
    policies = {}
    for namespace in ("novacron", "shop"):
        metadata = {"name": "allow", "namespace": namespace}
        policies[f"shop/{namespace}"] = {
            "apiVersion": "networking.k8s.io/v1",
            "kind": "NetworkPolicy",
            "metadata": metadata,
        }
    placement = place(tmp_path, policies, generated=True, separate_applications=True)
    assert [placed.directory for placed in placement.objects] == ["core/app/shop", "app/shop"]
