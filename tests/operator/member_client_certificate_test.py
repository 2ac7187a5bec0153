"""The operator changes a group whose members ask for a certificate, and one of an older version."""

import base64

import pytest
import trustme

from charts_py.contract import names
from dwcp_runtime.consensus.conftest import *  # noqa: F403 - fixtures
from dwcp_runtime.operator.kube import kind
from dwcp_runtime.operator.kube.client import Kube
from dwcp_runtime.operator.pod_client import PodClient, PodError, member_context
from tests.fakes.certified_lab import CertifiedLab
from tests.fakes.kubernetes import Kubernetes


@pytest.fixture
def lab_kind():
    return CertifiedLab


@pytest.mark.slow
async def test_the_operator_shows_the_members_own_certificate_when_they_want_one(lab, tmp_path):
    authority = trustme.CA()
    lab.trust(authority)
    lab.issue(authority, 0)
    lab.start(0)
    lab.voters(0, 0)
    pod = {"metadata": {"name": "lab-0"}, "status": {"podIP": f"{lab.net}.1"}}
    name = names.tls_secret(names.CONSENSUS)
    files = {each.name: base64.b64encode(each.read_bytes()).decode() for each in lab.folder(0).iterdir()}
    server = Kubernetes()
    async with server.served(tmp_path) as at:
        kube = Kube(at)
        pods = PodClient(lambda: member_context(kube))
        await server.put(kind.SECRETS.path, {"metadata": {"name": name}, "data": {}})
        with pytest.raises(PodError, match="has no usable one"):
            await pods.want_voters(pod, 1)
        await server.put(kind.SECRETS.path, {"metadata": {"name": name}, "data": files})
        await pods.want_voters(pod, 1)
        await pods.close()
        await kube.close()
    assert lab.wait(0, lambda status: status["wanted_voters"] == 1)
