"""Compare the operator's generated RBAC roles with the requests that it makes over a region's life cycle."""

import pytest

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from tests.harness.rbac import denied_accesses, unused_permissions
from tests.harness.wait import until
from tests.operator.fake_region import example_manifests, running_operator, simulated_region, waiting_api_pod


@pytest.mark.slow
async def test_rbac_roles_allow_exactly_what_the_operator_uses(tmp_path):
    roles = [
        file.object
        for role_kind in ("Role", "ClusterRole")
        for file in example_manifests().of_kind(role_kind)
    ]
    roles = [role for role in roles if role["metadata"]["name"] == names.OPERATOR]

    async with simulated_region(tmp_path) as fake:
        await fake.deliver()
        await fake.add_pvc(names.consensus_claim(f"{names.CONSENSUS}-0"), "5Gi")
        await fake.server.put(kind.PODS.path, waiting_api_pod("ContainerCreating"))
        fake.etcd.requires_certificate = True
        await fake.change_spec(store_hosts=[{"name": "kvm-1.example"}])
        async with running_operator(fake):
            await until(lambda: fake.condition("Ready")[0] == "True" and fake.secret(names.DWCP_HOSTS))
            await fake.change_spec(dwcp_acp={"nodes": 11}, consensus_volume={"size": "6Gi"})
            await until(lambda: len(fake.etcd.voters) == 11)
            await fake.update_members("evicted")
            unschedulable = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
            for ordinal in fake.etcd.voters:
                pod = fake.find(kind.PODS, f"{names.CONSENSUS}-{ordinal}")
                await fake.server.put(
                    kind.PODS.path, {**pod, "status": {"phase": "Pending", "conditions": [unschedulable]}}
                )
            await fake.update_members("deleted")
            without_key = {**fake.find(kind.SYSTEM_SECRETS, names.OPERATOR_AUTHORITY)["data"], "tls.key": ""}
            await fake.server.put(
                kind.SYSTEM_SECRETS.path,
                {"metadata": {"name": names.OPERATOR_AUTHORITY}, "data": without_key},
            )
            await until(lambda: not list(unused_permissions(roles, fake.server.uses)))
        assert denied_accesses(roles, fake.server.uses) == []
