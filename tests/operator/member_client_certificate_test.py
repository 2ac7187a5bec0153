"""Test that the operator can change the membership of an etcd cluster that requires a client certificate."""

import base64

import pytest
import trustme

from charts_py.contract import names
from dwcp_runtime.consensus.conftest import *  # noqa: F403 - fixtures
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import KubeClient
from dwcp_runtime.operator.pod_client import PodClient, PodError, member_tls_context
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.kubernetes import FakeKubernetes


@pytest.fixture
def lab_kind():
    return CertifiedLab


@pytest.mark.slow
async def test_operator_presents_the_members_certificate_when_they_require_one(lab, tmp_path):
    ca = trustme.CA()
    lab.trust(ca)
    lab.issue(ca, 0)
    lab.start(0)
    lab.wait_for_voters(0, 0)
    pod = {"metadata": {"name": "lab-0"}, "status": {"podIP": f"{lab.net}.1"}}
    name = names.tls_secret(names.CONSENSUS)
    files = {each.name: base64.b64encode(each.read_bytes()).decode() for each in lab.directory(0).iterdir()}
    server = FakeKubernetes()
    async with server.served(tmp_path) as api_server:
        kube = KubeClient(api_server)
        pods = PodClient(lambda: member_tls_context(kube))
        await server.put(kind.SECRETS.path, {"metadata": {"name": name}, "data": {}})
        with pytest.raises(PodError, match="has no usable one"):
            await pods.set_desired_voters(pod, 1)
        await server.put(kind.SECRETS.path, {"metadata": {"name": name}, "data": files})
        await pods.set_desired_voters(pod, 1)
        await pods.close()
        await kube.close()
    assert lab.wait(0, lambda status: status["wanted_voters"] == 1)
