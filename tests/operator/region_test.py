"""The whole operator on a played cluster: it is the real program but for its process."""

import asyncio
import time
from functools import partial

import pytest

from charts_py.contract import labels, names
from charts_py.contract.version import VERSION
from dwcp_runtime.operator import certificates, consensus, pod_client
from dwcp_runtime.operator.decisions import certificate_plan
from dwcp_runtime.operator.kube import client, informer, kind
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.tls_check import why_refused
from tests.operator.fake_region import operated, operator, region, until, waiting

TLS = names.tls_secret(names.CONSENSUS)


async def test_a_workload_gets_its_certificate_before_any_custom_resource_exists(tmp_path):
    async with operated(tmp_path, kinds=["StatefulSet"]) as played:
        await until(lambda: played.secret(TLS))
        files = played.secret(TLS)
        for name, content in files.items():
            (tmp_path / name).write_bytes(content)
        assert why_refused(tmp_path, files["ca.crt"]) is None
        assert "tls.key" in played.secret(names.OPERATOR_AUTHORITY, kind.OWN_SECRETS)


async def test_a_region_is_ready_when_all_of_it_is(tmp_path):
    async with operated(tmp_path) as played:
        await until(lambda: played.condition("Ready") == ("True", "AllReady"))
        assert played.condition("Degraded")[0] == played.condition("Progressing")[0] == "False"
        status = played.find(kind.REGIONS, "local")["status"]
        assert status["version"] == VERSION
        assert status["consensus"]["leader"] == "novacron-consensus-0"
        assert {each["name"] for each in status["certificates"]} == {
            names.tls_secret(app) for app in (names.CONSENSUS, names.DWCP, names.API)
        }
        await until(lambda: played.condition("Ready", kind.CLUSTERS, "example") == ("True", "AllReady"))
        played.ready = False
        await until(lambda: played.condition("Ready")[0] == "False")


async def test_the_store_gets_a_token_before_any_custom_resource_and_an_own_one_stays(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "TOKEN_SECONDS", 0.2)
    async with operated(tmp_path, kinds=["DaemonSet"]) as played:
        await until(lambda: len(played.secret(names.DWCP_TOKEN).get(names.DWCP_TOKEN_KEY, "")) == 64)
        token = played.secret(names.DWCP_TOKEN)
        await played.server.delete(kind.SECRETS.path, names.DWCP_TOKEN)
        await until(lambda: played.secret(names.DWCP_TOKEN) not in ({}, token))
        own = {"metadata": {"name": names.DWCP_TOKEN}, "data": {names.DWCP_TOKEN_KEY: "b3du"}}
        await played.server.put(kind.SECRETS.path, own)
        await asyncio.sleep(1)
        assert played.secret(names.DWCP_TOKEN) == {names.DWCP_TOKEN_KEY: b"own"}


async def test_the_stores_volume_grows_with_the_fleet_file_and_the_region_is_ready_when_it_has(tmp_path):
    async with operated(tmp_path) as played:
        name = f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"
        await played.hold(name, "1Gi")
        await played.change(store_volume={"size": "2Ti"})

        def size():
            return played.find(kind.CLAIMS, name)["spec"]["resources"]["requests"]["storage"]

        await until(lambda: size() == "2Ti")
        await until(lambda: played.condition("Ready") == ("False", "VolumesGrow"))
        grown = {"phase": "Bound", "capacity": {"storage": "2Ti"}}
        await played.server.put(kind.CLAIMS.path, {"metadata": {"name": name}, "status": grown})
        await until(lambda: played.condition("Ready")[0] == "True")


async def test_a_region_that_an_older_version_delivered_is_ready_without_a_store(tmp_path):
    async with region(tmp_path) as played:
        await played.deliver()
        await played.server.delete(kind.STATEFUL_SETS.path, names.DWCP_STORE)
        agents = played.find(kind.DAEMON_SETS, names.DWCP)
        del agents["metadata"]["annotations"][labels.MAKE_TOKEN]
        spec = dict(played.find(kind.REGIONS, "local")["spec"])
        del spec["store"]
        await played.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True")
        assert names.DWCP_STORE not in {use.name for use in played.server.uses}
        assert not played.secret(names.DWCP_TOKEN)


async def test_a_region_whose_api_is_judged_is_as_ready_as_its_rollout(tmp_path):
    async with operated(tmp_path) as played:

        def judge(phase):
            status = {"observedGeneration": "1", "phase": phase}
            found = {"metadata": {"name": names.API}, "spec": {}, "status": status}
            return played.server.put(kind.ROLLOUTS.path, found)

        await judge("Degraded")
        await played.change(api_strategy="canary")
        await until(lambda: played.condition("Ready") == ("False", "ApiTakenBack"))
        await judge("Healthy")
        await until(lambda: played.condition("Ready")[0] == "True")


async def test_a_pod_that_can_not_run_is_named_with_what_keeps_it(tmp_path):
    async with operated(tmp_path) as played:

        def message():
            found = played.find(kind.REGIONS, "local")["status"]["conditions"]
            return next(each["message"] for each in found if each["type"] == "Ready")

        await until(lambda: played.condition("Ready")[0] == "True")
        played.ready = False
        await played.server.put(kind.PODS.path, waiting("ErrImagePull"))
        await until(lambda: "api-1 cannot pull its image novacron/api:3.0.9" in message())

        async def warn(text):
            pod = played.find(kind.PODS, "api-1")["metadata"]
            about = {"involvedObject": {"kind": "Pod", "name": "api-1", "uid": pod["uid"]}}
            told = {"reason": "FailedMount", "type": "Warning", "message": text}
            await played.server.put(kind.EVENTS.path, {"metadata": {"name": text}, **told, **about})

        await warn('secret "tls" not found')
        await played.server.put(kind.PODS.path, waiting("ContainerCreating"))
        await until(lambda: 'api-1 cannot start: secret "tls" not found' in message())

        # The next pod of a StatefulSet has the name of the last one, whose events stay for an hour.
        await played.server.delete(kind.PODS.path, "api-1")
        await played.server.put(kind.PODS.path, waiting("ContainerCreating"))
        await until(lambda: "api-1 cannot start yet" in message())


async def test_a_group_that_was_founded_anew_is_told_of_until_somebody_accepts_it(tmp_path, monkeypatch):
    monkeypatch.setattr(consensus, "CALM_SECONDS", 0.2)
    record = names.OPERATOR_KNOWN_GROUP
    async with operated(tmp_path) as played:

        def remembered():
            return (played.find(kind.OWN_CONFIG_MAPS, record) or {}).get("data")

        await until(lambda: played.condition("Ready") == ("True", "AllReady") and remembered())
        assert remembered() == {"volumes": "pvc-1", "formerVolumes": ""}
        await played.lose_volumes()
        await until(lambda: played.condition("Ready") == ("True", "FoundedAnew"))
        assert remembered() == {"volumes": "pvc-2", "formerVolumes": "pvc-1"}

        def warnings():
            found = played.server.objects[kind.EVENTS.path].values()
            return [each["type"] for each in found if each["reason"] == "FoundedAnew"]

        await until(lambda: warnings() == ["Warning"])

        await played.server.delete(kind.OWN_CONFIG_MAPS.path, record)
        await until(lambda: played.condition("Ready") == ("True", "AllReady"))
        await until(lambda: remembered() == {"volumes": "pvc-2", "formerVolumes": ""})

        await played.lose_volumes()
        await until(lambda: played.condition("Ready") == ("True", "FoundedAnew"))
        # As the runbook restores: all disks are taken away, and a snapshot becomes the next epoch.
        played.group.epoch = 2
        await played.lose_volumes()
        await until(lambda: played.condition("Ready") == ("True", "AllReady"))


@pytest.mark.slow
async def test_nothing_is_written_while_nothing_changes(tmp_path):
    async with operated(tmp_path) as played:
        await until(lambda: played.condition("Ready", kind.CLUSTERS, "example")[0] == "True")
        await asyncio.sleep(1)
        before = played.server.writes.copy()
        await asyncio.sleep(4)
        changed = played.server.writes - before
        assert set(changed) <= {"leases"}


@pytest.mark.slow
async def test_members_follow_the_fleet_up_and_down_one_after_the_other(tmp_path):
    async with operated(tmp_path) as played:
        await until(lambda: played.group.orders == [1])
        for nodes in (5, 3, 1):
            await played.change(dwcp_acp={"nodes": nodes})
            await until(lambda nodes=nodes: len(played.group.voters) == played.group.pods == nodes)
            await until(lambda: played.condition("Ready")[0] == "True")
        assert played.group.orders == [1, 5, 3, 1]


async def test_an_operator_that_is_not_to_manage_a_region_leaves_its_members_in_peace(tmp_path):
    async with operated(tmp_path) as played:
        await until(lambda: played.condition("Ready")[0] == "True")
        spec = {**played.find(kind.REGIONS, "local")["spec"], "management": "Operator"}
        await played.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})
        await until(lambda: played.condition("Ready") == ("False", "NotManaged"))
        orders = list(played.group.orders)
        await played.change(dwcp_acp={"nodes": 3})
        await asyncio.sleep(1)
        assert played.group.orders == orders


@pytest.mark.slow
async def test_a_new_leader_signs_nothing_before_it_has_asked_who_trusts_it(tmp_path, monkeypatch):
    monkeypatch.setattr(certificate_plan, "SPREAD_SECONDS", 0.0)
    answered = pod_client.PodClient.reports

    async def late(agents, pods):
        await asyncio.sleep(1)
        return await answered(agents, pods)

    async with region(tmp_path) as played:
        await played.deliver()
        played.group.trust(b"an older authority")
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True")
            before = played.secret(TLS)
            await played.server.delete(kind.OWN_SECRETS.path, names.OPERATOR_AUTHORITY)
            await until(lambda: played.secret(TLS)["ca.crt"] != before["ca.crt"])
        assert played.secret(TLS)["tls.crt"] == before["tls.crt"]
        monkeypatch.setattr(pod_client.PodClient, "reports", late)
        async with operator(played) as next_one:
            await until(lambda: next_one.leading)
            await asyncio.sleep(3)
        assert played.secret(TLS)["tls.crt"] == before["tls.crt"]


async def test_a_region_that_can_not_be_observed_is_not_called_ready(tmp_path, monkeypatch):
    monkeypatch.setattr(informer, "BLIND_SECONDS", 0.5)
    monkeypatch.setattr(informer, "LONGEST_PAUSE_SECONDS", 0.5)
    monkeypatch.setattr(consensus, "CALM_SECONDS", 0.5)
    async with operated(tmp_path) as played:
        await until(lambda: played.condition("Ready")[0] == "True")
        played.server.forbidden.add(kind.PODS.path)
        await played.server.end_watches()
        await until(lambda: played.condition("Ready") == ("False", "NotObserved"))
        played.server.forbidden.clear()
        await until(lambda: played.condition("Ready")[0] == "True")


async def test_a_platform_that_another_operator_applies_is_left_to_that_one(tmp_path):
    async with operated(tmp_path) as played:
        await until(lambda: played.condition("Ready", kind.CLUSTERS, "example")[0] == "True")
        found = played.find(kind.CLUSTERS, "example")
        spec, metadata = {**found["spec"], "management": "Operator"}, {"name": "example"}
        await played.server.put(kind.CLUSTERS.path, {"metadata": metadata, "spec": spec})
        await until(lambda: played.condition("Ready", kind.CLUSTERS, "example")[1] == "NotManaged")
        metadata |= {"finalizers": [names.DELIVERY_FINALIZER]}
        theirs = {"conditions": [{"type": "Ready", "status": "True", "reason": "Theirs"}]}
        await played.server.put(kind.CLUSTERS.path, {"metadata": metadata, "spec": spec, "status": theirs})
        await asyncio.sleep(1)
        assert played.condition("Ready", kind.CLUSTERS, "example") == ("True", "Theirs")


@pytest.mark.slow
async def test_no_certificate_is_made_by_a_clock_that_differs_from_the_api_servers(tmp_path, monkeypatch):
    ahead = [500 * 86400.0]
    own = partial(Clocks, own=lambda: time.time() + ahead[0])
    monkeypatch.setattr(client, "Clocks", own)
    async with operated(tmp_path) as played:

        def told():
            status = played.find(kind.REGIONS, "local").get("status") or {}
            return str(status.get("conditions"))

        await until(lambda: "differ by 500 days; sync both with NTP" in told())
        assert not played.secret(names.OPERATOR_AUTHORITY, kind.OWN_SECRETS)
        ahead[0] = 0.0
        await until(lambda: played.condition("Ready") == ("True", "AllReady"), 30)
