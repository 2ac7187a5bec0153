from dataclasses import replace

from charts_py.contract.access.ports import PORT_GUARDS
from charts_py.contract.region import Region
from charts_py.contract.settings.databases import Postgresql, Redis
from charts_py.resources import redis
from charts_py.resources.postgresql import postgresql


def test_port_table_matches_the_network_policies_for_labelled_pods() -> None:
    region = Region(environment="lab", name="lab-1", cluster="lab-1", version="3.7.0")
    region = replace(region, postgresql=Postgresql(), redis=Redis())
    opened = set()
    for manifest in (*postgresql.manifests(region), *redis.manifests(region)):
        if manifest["kind"] == "NetworkPolicy":
            (apps,) = manifest["spec"]["podSelector"]["matchExpressions"]
            (rule,) = manifest["spec"]["ingress"]
            (label,) = rule["from"][0]["podSelector"]["matchLabels"]
            opened |= {(app, rule["ports"][0]["port"], label) for app in apps["values"]}
    assert opened == {
        (app, port.number, guard.label)
        for app, guards in PORT_GUARDS.items()
        for port, guard in guards.items()
        if guard.label is not None
    }
