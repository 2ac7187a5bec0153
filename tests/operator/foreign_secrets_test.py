"""Somebody else's Secrets under the operator's names stay as they are."""

import pytest

from charts_py.contract import names
from dwcp_runtime.operator.kube import kind
from tests.operator.fake_region import operator, region, until


@pytest.mark.parametrize(
    ("of", "name"),
    [
        (kind.SECRETS, names.tls_secret(names.CONSENSUS)),
        (kind.SECRETS, names.DWCP_HOSTS),
        (kind.OWN_SECRETS, names.OPERATOR_AUTHORITY),
    ],
)
async def test_a_secret_of_others_is_told_of_and_stays_until_people_hand_it_over(tmp_path, of, name):
    async with region(tmp_path) as played:
        theirs = {"metadata": {"name": name}, "data": {"tls.crt": "bWluZQ=="}}
        before = await played.server.put(of.path, theirs)
        await played.deliver()
        await played.change(store_hosts=[{"name": "kvm-1.example"}])
        async with operator(played):
            await until(lambda: played.condition("Ready") == ("False", "SecretOfOthers"))
            assert played.find(of, name) == before
            own = {"labels": {"app.kubernetes.io/managed-by": names.OPERATOR}}
            await played.server.put(of.path, {"metadata": {**before["metadata"], **own}})
            await until(lambda: played.condition("Ready")[0] == "True")
