"""An authority is replaced under three real consensus members. The plan's minutes and days are seconds."""

from dataclasses import replace

import pytest

from charts_py.contract import names
from dwcp_runtime.consensus.conftest import *  # noqa: F403 - fixtures
from dwcp_runtime.operator import certificates
from dwcp_runtime.operator.decisions import certificate_plan
from dwcp_runtime.operator.kube import kind
from tests.fakes.certified_lab import CertifiedLab, write
from tests.operator.fake_etcd_cluster import PlayedGroup
from tests.operator.fake_region import operator, region, until

TLS = names.tls_secret(names.CONSENSUS)


class RealGroup(PlayedGroup):
    """Agents as processes, which get the files of the Secret one after the other, as pods do."""

    def __init__(self, lab, files):
        super().__init__()
        self.lab, self.network, self.files = lab, lab.net, files
        self.turns = 0

    async def turn(self):
        self.turns += 1
        wanted = self.files()
        for ordinal in range(self.pods if wanted else 0):
            # Each folder is looked at in its own turn.
            if ordinal in self.lab.agents and self.turns % 30 != ordinal * 10:
                continue
            for name, content in wanted.items():
                path = self.lab.folder(ordinal) / name
                if not path.exists() or path.read_bytes() != content:
                    write(path, content)
            if ordinal not in self.lab.agents:
                self.lab.start(ordinal)


class NamedLab(CertifiedLab):
    """Its members have the names of pods."""

    def words(self, ordinal):
        return [word.replace("lab-", f"{names.CONSENSUS}-") for word in super().words(ordinal)]


@pytest.fixture
def lab_kind():
    return NamedLab


@pytest.mark.long(seconds=40)
async def test_no_member_ever_refuses_another_while_their_authority_is_replaced(lab, tmp_path, monkeypatch):
    monkeypatch.setattr(certificate_plan, "SPREAD_SECONDS", 3.0)
    monkeypatch.setattr(certificate_plan, "OVERLAP_SECONDS", 3.0)
    monkeypatch.setattr(certificates, "LOOK_SECONDS", 1.0)

    # etcd compares the names in certificates with what it dials. These members know each other by address.
    addresses = tuple(f"{lab.net}.{ordinal + 1}" for ordinal in range(3))
    requests = certificates.requests
    monkeypatch.setattr(
        certificates,
        "requests",
        lambda of: [replace(each, dns_names=(*each.dns_names, *addresses)) for each in requests(of)],
    )

    def authority(played):
        return played.secret(names.OPERATOR_AUTHORITY, kind.OWN_SECRETS).get("tls.crt")

    (tmp_path / "account").mkdir()
    async with region(tmp_path / "account") as played:
        played.group = RealGroup(lab, lambda: played.secret(TLS))
        await played.deliver()
        await played.change(dwcp_acp={"nodes": 3})
        async with operator(played):
            await until(lambda: played.condition("Ready")[0] == "True", 60)
            old = authority(played)
            await played.server.delete(kind.OWN_SECRETS.path, names.OPERATOR_AUTHORITY)
            await until(lambda: played.secret(TLS)["ca.crt"].count(b"BEGIN") == 2)
            assert old in played.secret(TLS)["ca.crt"]
            await until(lambda: played.secret(TLS)["ca.crt"] == authority(played), 90)
            await until(lambda: played.condition("Ready")[0] == "True", 60)
    logs = "".join((tmp_path / f"log{ordinal}").read_text() for ordinal in range(3))
    assert '"event": "serving"' in logs
    assert "rejects the new certificates" not in logs
