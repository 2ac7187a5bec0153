"""Run the complete operator in-process against a fake cluster."""

import asyncio
import time
from functools import partial

import pytest

from charts_py.contract import names
from charts_py.contract.version import VERSION
from dwcp_runtime.operator import certificates, consensus, pod_client
from dwcp_runtime.operator.decisions import certificate_plan
from dwcp_runtime.operator.kube import client, informer, kind
from dwcp_runtime.process.clocks import Clocks
from dwcp_runtime.process.tls_check import rejection_reason
from tests.harness.wait import until
from tests.operator.fake_region import (
    region_with_operator,
    running_operator,
    simulated_region,
    waiting_api_pod,
)

TLS = names.tls_secret(names.CONSENSUS)


async def test_workload_gets_its_certificate_before_any_custom_resource_exists(tmp_path):
    async with region_with_operator(tmp_path, kinds=["StatefulSet"]) as fake:
        await until(lambda: fake.secret(TLS))
        files = fake.secret(TLS)
        for name, content in files.items():
            (tmp_path / name).write_bytes(content)
        assert rejection_reason(tmp_path, files["ca.crt"]) is None
        assert "tls.key" in fake.secret(names.OPERATOR_AUTHORITY, kind.SYSTEM_SECRETS)


async def test_region_is_ready_only_while_all_workloads_are_ready(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.condition("Ready") == ("True", "AllReady"))
        assert fake.condition("Degraded")[0] == fake.condition("Progressing")[0] == "False"
        status = fake.find(kind.REGIONS, "local")["status"]
        assert status["version"] == VERSION
        assert status["consensus"]["leader"] == "novacron-consensus-0"
        assert {each["name"] for each in status["certificates"]} == {
            names.tls_secret(app) for app in (names.CONSENSUS, names.DWCP, names.API)
        }
        await until(lambda: fake.condition("Ready", kind.CLUSTERS, "example") == ("True", "AllReady"))
        fake.ready = False
        await until(lambda: fake.condition("Ready")[0] == "False")


async def test_missing_store_token_is_created_and_a_user_token_is_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(certificates, "TOKEN_CHECK_INTERVAL_SECONDS", 0.2)
    async with region_with_operator(tmp_path, kinds=["DaemonSet"]) as fake:
        await until(lambda: len(fake.secret(names.DWCP_TOKEN).get(names.DWCP_TOKEN_KEY, "")) == 64)
        token = fake.secret(names.DWCP_TOKEN)
        await fake.server.delete(kind.SECRETS.path, names.DWCP_TOKEN)
        await until(lambda: fake.secret(names.DWCP_TOKEN) not in ({}, token))
        user_secret = {"metadata": {"name": names.DWCP_TOKEN}, "data": {names.DWCP_TOKEN_KEY: "b3du"}}
        await fake.server.put(kind.SECRETS.path, user_secret)
        await asyncio.sleep(1)
        assert fake.secret(names.DWCP_TOKEN) == {names.DWCP_TOKEN_KEY: b"own"}


async def test_store_volume_is_expanded_and_region_is_ready_once_it_has_grown(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        name = f"{names.DWCP_DATA}-{names.DWCP_STORE}-0"
        await fake.add_pvc(name, "1Gi")
        await fake.change_spec(store_volume={"size": "2Ti"})

        def size():
            return fake.find(kind.PVCS, name)["spec"]["resources"]["requests"]["storage"]

        await until(lambda: size() == "2Ti")
        await until(lambda: fake.condition("Ready") == ("False", "VolumesGrow"))
        grown = {"phase": "Bound", "capacity": {"storage": "2Ti"}}
        await fake.server.put(kind.PVCS.path, {"metadata": {"name": name}, "status": grown})
        await until(lambda: fake.condition("Ready")[0] == "True")


async def test_canary_region_readiness_follows_its_rollout(tmp_path):
    async with region_with_operator(tmp_path) as fake:

        def set_rollout_phase(phase):
            status = {"observedGeneration": "1", "phase": phase}
            manifest = {"metadata": {"name": names.API}, "spec": {}, "status": status}
            return fake.server.put(kind.ROLLOUTS.path, manifest)

        await set_rollout_phase("Degraded")
        await fake.change_spec(api_strategy="canary")
        await until(lambda: fake.condition("Ready") == ("False", "ApiTakenBack"))
        await set_rollout_phase("Healthy")
        await until(lambda: fake.condition("Ready")[0] == "True")


async def test_stuck_pod_is_reported_in_the_status_with_its_cause(tmp_path):
    async with region_with_operator(tmp_path) as fake:

        def message():
            conditions = fake.find(kind.REGIONS, "local")["status"]["conditions"]
            return next(each["message"] for each in conditions if each["type"] == "Ready")

        await until(lambda: fake.condition("Ready")[0] == "True")
        fake.ready = False
        await fake.server.put(kind.PODS.path, waiting_api_pod("ErrImagePull"))
        await until(lambda: "api-1 cannot pull its image novacron/api:3.0.9" in message())

        async def warn(text):
            pod = fake.find(kind.PODS, "api-1")["metadata"]
            involved = {"involvedObject": {"kind": "Pod", "name": "api-1", "uid": pod["uid"]}}
            event = {"reason": "FailedMount", "type": "Warning", "message": text}
            await fake.server.put(kind.EVENTS.path, {"metadata": {"name": text}, **event, **involved})

        await warn('secret "tls" not found')
        await fake.server.put(kind.PODS.path, waiting_api_pod("ContainerCreating"))
        await until(lambda: 'api-1 cannot start: secret "tls" not found' in message())

        # A StatefulSet's next pod reuses the name of the previous one, whose events remain for an hour.
        await fake.server.delete(kind.PODS.path, "api-1")
        await fake.server.put(kind.PODS.path, waiting_api_pod("ContainerCreating"))
        await until(lambda: "api-1 cannot start yet" in message())


async def test_reinitialized_etcd_cluster_is_reported_until_accepted_or_restored(tmp_path, monkeypatch):
    monkeypatch.setattr(consensus, "IDLE_INTERVAL_SECONDS", 0.2)
    record = names.ETCD_CLUSTER_RECORD
    async with region_with_operator(tmp_path) as fake:

        def recorded():
            return (fake.find(kind.SYSTEM_CONFIG_MAPS, record) or {}).get("data")

        await until(lambda: fake.condition("Ready") == ("True", "AllReady") and recorded())
        assert recorded() == {"volumes": "pvc-1", "formerVolumes": ""}
        await fake.lose_volumes()
        await until(lambda: fake.condition("Ready") == ("True", "FoundedAnew"))
        assert recorded() == {"volumes": "pvc-2", "formerVolumes": "pvc-1"}

        def warnings():
            events = fake.server.objects[kind.EVENTS.path].values()
            return [each["type"] for each in events if each["reason"] == "FoundedAnew"]

        await until(lambda: warnings() == ["Warning"])

        await fake.server.delete(kind.SYSTEM_CONFIG_MAPS.path, record)
        await until(lambda: fake.condition("Ready") == ("True", "AllReady"))
        await until(lambda: recorded() == {"volumes": "pvc-2", "formerVolumes": ""})

        await fake.lose_volumes()
        await until(lambda: fake.condition("Ready") == ("True", "FoundedAnew"))

        # Restore as the runbook does: delete all volumes, and start the next epoch from a snapshot.
        # It happens while the operator still has the reports of the first epoch.
        async def restore_after_the_poll(reconciler):
            if fake.etcd.epoch == 1:
                fake.etcd.epoch = 2
                await fake.lose_volumes()
                await until(lambda: "pvc-4" in str(reconciler._caches.pvcs.objects))

        monkeypatch.setattr(consensus.ConsensusReconciler, "_update_pods", restore_after_the_poll)
        await until(lambda: fake.condition("Ready") == ("True", "AllReady"))


@pytest.mark.slow
async def test_idle_operator_writes_only_its_lease(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.condition("Ready", kind.CLUSTERS, "example")[0] == "True")
        await asyncio.sleep(1)
        before = fake.server.writes.copy()
        await asyncio.sleep(4)
        changed = fake.server.writes - before
        assert set(changed) <= {"leases"}


@pytest.mark.slow
async def test_etcd_members_scale_up_and_down_with_the_spec(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.etcd.voter_requests == [1])
        for nodes in (5, 3, 1):
            await fake.change_spec(dwcp_acp={"nodes": nodes})
            await until(lambda nodes=nodes: len(fake.etcd.voters) == fake.etcd.pods == nodes)
            await until(lambda: fake.condition("Ready")[0] == "True")
        assert fake.etcd.voter_requests == [1, 5, 3, 1]


async def test_region_not_managed_by_gitops_is_not_scaled(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.condition("Ready")[0] == "True")
        spec = {**fake.find(kind.REGIONS, "local")["spec"], "management": "Operator"}
        await fake.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})
        await until(lambda: fake.condition("Ready") == ("False", "NotManaged"))
        requests = list(fake.etcd.voter_requests)
        await fake.change_spec(dwcp_acp={"nodes": 3})
        await asyncio.sleep(1)
        assert fake.etcd.voter_requests == requests


@pytest.mark.slow
async def test_new_leader_issues_no_certificate_before_polling_which_ca_members_trust(tmp_path, monkeypatch):
    monkeypatch.setattr(certificate_plan, "SECRET_PROPAGATION_SECONDS", 0.0)
    original_reports = pod_client.PodClient.reports

    async def slow_reports(agents, pods):
        await asyncio.sleep(1)
        return await original_reports(agents, pods)

    async with simulated_region(tmp_path) as fake:
        await fake.deliver()
        fake.etcd.trust(b"an older authority")
        async with running_operator(fake):
            await until(lambda: fake.condition("Ready")[0] == "True")
            before = fake.secret(TLS)
            await fake.server.delete(kind.SYSTEM_SECRETS.path, names.OPERATOR_AUTHORITY)
            await until(lambda: fake.secret(TLS)["ca.crt"] != before["ca.crt"])
        assert fake.secret(TLS)["tls.crt"] == before["tls.crt"]
        monkeypatch.setattr(pod_client.PodClient, "reports", slow_reports)
        async with running_operator(fake) as next_leader:
            await until(lambda: next_leader.leading)
            await asyncio.sleep(3)
        assert fake.secret(TLS)["tls.crt"] == before["tls.crt"]


async def test_region_is_not_ready_while_a_watch_keeps_failing(tmp_path, monkeypatch):
    monkeypatch.setattr(informer, "STALE_AFTER_SECONDS", 0.5)
    monkeypatch.setattr(informer, "MAX_BACKOFF_SECONDS", 0.5)
    monkeypatch.setattr(consensus, "IDLE_INTERVAL_SECONDS", 0.5)
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.condition("Ready")[0] == "True")
        fake.server.forbidden.add(kind.PODS.path)
        await fake.server.end_watches()
        await until(lambda: fake.condition("Ready") == ("False", "NotObserved"))
        fake.server.forbidden.clear()
        await until(lambda: fake.condition("Ready")[0] == "True")


async def test_status_of_a_platform_with_the_delivery_finalizer_is_not_overwritten(tmp_path):
    async with region_with_operator(tmp_path) as fake:
        await until(lambda: fake.condition("Ready", kind.CLUSTERS, "example")[0] == "True")
        manifest = fake.find(kind.CLUSTERS, "example")
        spec, metadata = {**manifest["spec"], "management": "Operator"}, {"name": "example"}
        await fake.server.put(kind.CLUSTERS.path, {"metadata": metadata, "spec": spec})
        await until(lambda: fake.condition("Ready", kind.CLUSTERS, "example")[1] == "NotManaged")
        metadata |= {"finalizers": [names.DELIVERY_FINALIZER]}
        theirs = {"conditions": [{"type": "Ready", "status": "True", "reason": "Theirs"}]}
        await fake.server.put(kind.CLUSTERS.path, {"metadata": metadata, "spec": spec, "status": theirs})
        await asyncio.sleep(1)
        assert fake.condition("Ready", kind.CLUSTERS, "example") == ("True", "Theirs")


@pytest.mark.slow
async def test_no_certificate_is_issued_during_clock_skew(tmp_path, monkeypatch):
    ahead = [500 * 86400.0]
    skewed_clocks = partial(Clocks, local_clock=lambda: time.time() + ahead[0])
    monkeypatch.setattr(client, "Clocks", skewed_clocks)
    async with region_with_operator(tmp_path) as fake:

        def conditions_text():
            status = fake.find(kind.REGIONS, "local").get("status") or {}
            return str(status.get("conditions"))

        await until(lambda: "differ by 500 days; sync both with NTP" in conditions_text())
        assert not fake.secret(names.OPERATOR_AUTHORITY, kind.SYSTEM_SECRETS)
        ahead[0] = 0.0
        await until(lambda: fake.condition("Ready") == ("True", "AllReady"), seconds=30)
