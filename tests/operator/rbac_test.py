"""The tree's role for the operator, beside all that the operator asks for in a region's life."""

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from tests.e2e.rbac import refused, unused
from tests.operator.fake_region import operator, published, region, until, waiting


async def test_the_role_allows_what_the_operator_needs_and_nothing_else(tmp_path):
    roles = [file.object for found in ("Role", "ClusterRole") for file in published().of_kind(found)]
    roles = [role for role in roles if role["metadata"]["name"] == names.OPERATOR]

    async with region(tmp_path) as played:
        await played.deliver()
        await played.hold(names.consensus_claim(f"{names.CONSENSUS}-0"), "5Gi")
        await played.server.put(kind.PODS.path, waiting("ContainerCreating"))
        played.group.wants_certificate = True
        await played.change(store_hosts=[{"name": "kvm-1.example"}])
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True" and played.secret(names.DWCP_HOSTS))
            await played.change(dwcp_acp={"nodes": 3}, consensus_volume={"size": "6Gi"})
            lost = {**played.find(kind.OWN_SECRETS, names.OPERATOR_AUTHORITY)["data"], "tls.key": ""}
            await played.server.put(
                kind.OWN_SECRETS.path, {"metadata": {"name": names.OPERATOR_AUTHORITY}, "data": lost}
            )
            await until(lambda: not list(unused(roles, played.server.uses)))
        assert refused(roles, played.server.uses) == []
