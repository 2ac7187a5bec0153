from dataclasses import replace
from typing import Any

from charts_py.contract.region import Region
from charts_py.contract.settings.compute import compute
from charts_py.contract.settings.databases import Redis
from charts_py.contract.settings.platform import Issuer, Security
from charts_py.resources import redis
from tests.lab import lab

LAB = lab(redis=Redis(), security=Security(certificates="cert-manager", issuer=Issuer(name="ca")))


def only_of_kind(kind: str, region: Region = LAB) -> dict[str, Any]:
    (manifest,) = (each for each in redis.manifests(region) if each["kind"] == kind)
    return manifest


def test_configuration_change_updates_the_annotation_that_restarts_pods() -> None:
    larger = replace(LAB, redis=Redis(resources=compute("1", "20Gi")))
    key = "novacron.io/configuration"
    before, after = (
        only_of_kind("RedisCluster", region)["metadata"]["annotations"][key] for region in (LAB, larger)
    )
    assert before != after


def test_follower_avoids_the_zone_of_its_leader_and_leaders_stay_evenly_spread() -> None:
    spec = only_of_kind("RedisCluster", replace(LAB, provider="aws"))["spec"]
    leader, follower = spec["redisLeader"], spec["redisFollower"]
    for role in (leader, follower):
        (terms,) = role["affinity"]["podAntiAffinity"].values()
        assert terms[0]["podAffinityTerm"] == {
            "topologyKey": "topology.kubernetes.io/zone",
            "labelSelector": {"matchLabels": {"app": "novacron-redis"}},
            "matchLabelKeys": ["apps.kubernetes.io/pod-index"],
        }
    leader_zones = leader["topologySpreadConstraints"][0]
    assert (leader_zones["maxSkew"], leader_zones["labelSelector"]["matchLabels"]["role"]) == (1, "leader")
    assert follower["topologySpreadConstraints"][0]["maxSkew"] == 2


def test_user_list_exists_without_users_and_is_emptied_with_the_last_one() -> None:
    user_list = only_of_kind("ExternalSecret", replace(LAB, redis=Redis(users=True)))
    assert user_list["spec"]["target"]["deletionPolicy"] == "Merge"


def test_server_and_sidecar_share_the_password_history_and_every_mount_has_a_volume() -> None:
    for users in (None, True):
        spec = only_of_kind("RedisCluster", replace(LAB, redis=Redis(users=users)))["spec"]
        storage, mounts = spec["storage"]["volumeMount"], spec["sidecars"][0]["mountPath"]
        volumes = {volume["name"]: volume for volume in storage["volume"]}
        assert {mount["name"] for mount in mounts} == {"tls-certs", *volumes}
        (history,) = storage["mountPath"]
        assert history in mounts
        assert volumes[history["name"]]["emptyDir"]["medium"] == "Memory"
