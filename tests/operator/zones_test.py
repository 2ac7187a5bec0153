"""The operator keeps the etcd members spread over the zones, and reports a region in which they are not."""

import pytest

from charts_py.contract import names
from charts_py.contract.processes import metrics
from dwcp_runtime.operator.decisions.conditions import find_condition
from dwcp_runtime.operator.kube import kind
from tests.harness.wait import until
from tests.operator.fake_region import running_operator, simulated_region

pytestmark = pytest.mark.slow


def message(fake):
    return find_condition(fake.find(kind.REGIONS, "local")["status"], "Ready")["message"]


async def test_scale_down_waits_until_the_named_member_has_moved(tmp_path):
    async with simulated_region(tmp_path) as fake:
        await fake.deliver()
        await fake.set_zones("abcccab")
        await fake.change_spec(dwcp_acp={"nodes": 7})
        async with running_operator(fake):
            await until(lambda: fake.condition("Ready") == ("True", "AllReady"))

            await fake.change_spec(dwcp_acp={"nodes": 5})
            await until(lambda: fake.condition("Degraded") == ("True", "ScaleDownWaits"))
            assert "1 in a, 1 in b, 3 in c, so the loss of c would stop all writes" in message(fake)
            assert f"Move {names.CONSENSUS}-4 to a" in message(fake)
            await fake.update_members("released-meanwhile")
            assert (fake.etcd.voter_requests, len(fake.etcd.voters)) == ([7], 7)

            await fake.set_zones("abccaab")
            await until(lambda: fake.condition("Ready") == ("True", "AllReady"), seconds=30)
            assert len(fake.etcd.voters) == 5


async def test_unbalanced_region_is_reported_and_stays_ready(tmp_path):
    async with simulated_region(tmp_path) as fake:
        await fake.deliver()
        await fake.set_zones("aabc")
        await fake.change_spec(dwcp_acp={"nodes": 3})
        async with running_operator(fake) as operator:
            await until(lambda: fake.condition("Ready") == ("True", "ZonesUnbalanced"))
            assert f"Move {names.CONSENSUS}-1 to c" in message(fake)
            assert operator._leader_metric_values()[metrics.ZONES_UNBALANCED] == [((), 1.0)]
