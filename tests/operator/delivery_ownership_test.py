"""Whoever brings a region about beside somebody else changes nothing of his, whatever both are called."""

import json
from contextlib import asynccontextmanager

import pytest

from charts_py.contract import labels, names
from dwcp_runtime.operator.kube import kind
from tests.operator.fake_region import until
from tests.operator.hub_harness import Party, clusters, hasty

CLAIM = kind.CLAIMS.one("data-novacron-consensus-0")


def volume(name="data-novacron-consensus-0"):
    return {"metadata": {"name": name, "labels": {labels.APP: names.CONSENSUS}}, "spec": {}}


@pytest.fixture
@asynccontextmanager
async def there(tmp_path):
    """An empty cluster, and what a Secret says that leads to it."""
    with hasty():
        async with clusters(tmp_path, 1) as [found]:
            yield found


@pytest.mark.slow
async def test_a_region_that_somebody_else_runs_stays_whole_until_after_the_platform_is_deleted(
    tmp_path, there
):
    ours, theirs = Party("ours"), Party("theirs")
    cluster, where = there
    async with ours.works(tmp_path):
        async with theirs.works(tmp_path):
            await theirs.bring("us", where)
        cluster.put(CLAIM, volume())
        before = cluster.content()
        await ours.lead("us", where)
        await ours.apply("us", deletionPolicy="Delete")
        await until(lambda: ours.ready()[1] == "ClusterTaken")
        assert "region us of NovaCronCluster production on the hub with the UID theirs" in ours.ready()[2]
        await ours.end()
        assert cluster.content() == before


@pytest.mark.slow
async def test_with_delete_a_region_goes_with_its_volumes_and_others_may_have_the_cluster(tmp_path, there):
    ours, theirs = Party("ours"), Party("theirs")
    cluster, where = there
    async with ours.works(tmp_path):
        await ours.bring("us", where, deletionPolicy="Delete")
        cluster.put(CLAIM, volume())
        cluster.put(kind.CLAIMS.one("mine"), volume("mine"))
        await ours.end()
    assert CLAIM not in cluster.objects
    assert kind.CLAIMS.one("mine") in cluster.objects
    async with theirs.works(tmp_path):
        await theirs.bring("us", where)


@pytest.mark.slow
async def test_one_cluster_is_one_region_also_where_two_secrets_lead_there(tmp_path, there):
    party = Party("ours")
    cluster, where = there
    async with party.works(tmp_path):
        await party.bring("us", where, deletionPolicy="Delete")
        cluster.put(CLAIM, volume())
        before = cluster.content()
        await party.lead("eu", where, secret="copied")
        await party.apply("us", "eu", deletionPolicy="Delete")
        await until(lambda: party.ready()[1] == "ClusterTaken")
        assert "Secret novacron-system/copied" in party.ready()[2]
        assert "region us of NovaCronCluster production" in party.ready()[2]
        await party.apply("us", deletionPolicy="Delete")
        await until(lambda: party.ready()[0] == "True")
        assert cluster.content() == before


@pytest.mark.slow
async def test_what_was_there_before_stops_a_region_and_people_can_hand_it_over(tmp_path, there):
    party = Party("ours")
    cluster, where = there
    async with party.works(tmp_path):
        cluster.put(kind.NAMESPACES.one("novacron"), {"metadata": {"name": "novacron"}})
        theirs = {"metadata": {"name": names.API}, "spec": {"replicas": 9}}
        cluster.put(kind.DEPLOYMENTS.one(names.API), theirs)
        before = cluster.content()
        await party.lead("us", where)
        await party.apply("us")
        await until(lambda: party.ready()[1] == "OwnedByOthers")
        assert cluster.content() == before
        command = party.ready()[2].partition("kubectl annotate namespace novacron ")[2]
        key, _, value = command.partition("`")[0].partition("=")
        metadata = {"name": "novacron", "annotations": {key: value}}
        cluster.put(kind.NAMESPACES.one("novacron"), {"metadata": metadata})
        await until(lambda: party.ready()[0] == "True")


@pytest.mark.slow
async def test_a_region_of_the_same_name_goes_on_with_the_volumes_that_were_left(tmp_path, there):
    party = Party("ours")
    cluster, where = there
    async with party.works(tmp_path):
        await party.bring("us", where)
        cluster.put(CLAIM, volume())
        await party.end()
        assert kind.DEPLOYMENTS.one(names.API) not in cluster.objects
        assert CLAIM in cluster.objects
        await party.apply("us", deletionPolicy="Delete")
        await until(lambda: party.ready()[0] == "True")
        await party.end()
        assert CLAIM not in cluster.objects


def as_released(cluster):
    """Leave the marks alone that the first releases gave."""
    for path, found in cluster.content().items():
        made = json.loads(found)
        for mark in (labels.OWNER, labels.HUB, labels.OF_REGION):
            (made["metadata"].get("labels") or {}).pop(mark, None)
        cluster.put(path, made)


@pytest.mark.slow
async def test_a_released_region_is_taken_over_whole_by_the_hub_that_made_it_and_by_no_namesake(
    tmp_path, there
):
    ours, theirs = Party("ours"), Party("theirs")
    cluster, where = there
    async with ours.works(tmp_path):
        await ours.bring("us", where)
    as_released(cluster)
    uids = {path: found["metadata"]["uid"] for path, found in cluster.objects.items()}
    before = cluster.content()
    async with theirs.works(tmp_path):
        await theirs.lead("us", where)
        await theirs.apply("us", deletionPolicy="Delete")
        await until(lambda: theirs.ready()[1] == "OwnedByOthers")
        await theirs.end()
    assert cluster.content() == before
    async with ours.works(tmp_path):
        await until(lambda: all(labels.OWNER in of["metadata"]["labels"] for of in cluster.objects.values()))
    assert {path: found["metadata"]["uid"] for path, found in cluster.objects.items()} == uids


@pytest.mark.slow
async def test_where_two_regions_were_delivered_to_one_cluster_nothing_is_guessed(tmp_path, there):
    party = Party("ours")
    cluster, where = there
    async with party.works(tmp_path):
        await party.bring("us", where)
    region = cluster.objects[kind.REGIONS.one("us")]
    other = {**region, "metadata": {**region["metadata"], "name": "eu"}}
    cluster.put(kind.REGIONS.one("eu"), other)
    as_released(cluster)
    before = cluster.content()
    async with party.works(tmp_path):
        await until(lambda: party.ready()[1] == "ClusterTaken")
    assert cluster.content() == before


async def test_what_others_make_between_the_look_and_the_write_is_not_merged_into(tmp_path, there):
    party = Party("ours")
    api, region = kind.DEPLOYMENTS.one(names.API), kind.REGIONS.one("us")
    cluster, where = there
    async with party.works(tmp_path):
        put = cluster.put

        def racing(path, found):
            if path == region and api not in cluster.objects:
                put(api, {"metadata": {"name": names.API}, "spec": {"replicas": 9}})
            return put(path, found)

        cluster.put = racing
        await party.lead("us", where)
        await party.apply("us")
        await until(lambda: party.ready()[1] == "OwnedByOthers")
        assert cluster.objects[api]["spec"] == {"replicas": 9}
