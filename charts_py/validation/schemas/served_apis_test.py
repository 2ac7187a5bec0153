from charts_py.contract.region import Region
from charts_py.validation.schemas.served_apis import served_apis


def apis(*crds):
    existing = {f"CustomResourceDefinition.apiextensions.k8s.io {name}": "another team" for name in crds}
    return set(
        served_apis(
            Region(
                environment="lab",
                name="east",
                cluster="east",
                version="3.7.0",
                runtime=False,
                existing=existing,
            )
        )
    )


def test_existing_crds_add_their_apis_and_no_other_kind_of_their_group():
    added = apis("servicemonitors.monitoring.coreos.com", "widgets.example.com") - apis()
    assert added == {"monitoring.coreos.com/v1", "monitoring.coreos.com/v1/ServiceMonitor"}
