"""A region's store, and hosts that get their next certificates from it."""

import asyncio
from contextlib import asynccontextmanager
from datetime import UTC, datetime, timedelta

import pytest
import trustme
from cryptography.hazmat.primitives.serialization import load_pem_private_key

from charts_py.contract import names
from charts_py.contract.access.certificates import Holder, agent_name
from dwcp_runtime.cli.vms import protect_run
from dwcp_runtime.node_agent.agent import Agent, AgentOptions
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.process import tls_files
from dwcp_runtime.process.tls_context import TlsFolder
from dwcp_runtime.transport.connection.dial import dial
from dwcp_runtime.transport.send.request import SendRequest
from dwcp_runtime.transport.wire.capabilities import Capability
from dwcp_runtime.transport.wire.limits import MIN_BLOCK
from dwcp_runtime.vms.protect import certificate_renewal
from dwcp_runtime.vms.protect.protector_test import Machine
from dwcp_runtime.vms.recovery_points.store_layout import newest, points
from tests.dwcp.processes import receiving, until
from tests.fakes.mounted_volume import publish
from tests.fakes.transfer_agent import LOOPBACK, alive, issue

ONE, TWO = "kvm-1.example", "kvm-2.example"
ROLE = Holder("lab", "lab-1", "host").name
REGION = agent_name("lab", "lab-1")
CONFIG = f"environment: lab\nregion: lab-1\npeers: []\nhosts: [{ONE}, {TWO}]\n"


class Region:
    """What issues certificates, and a store that has them mounted."""

    def __init__(self, root):
        self.root, self.authority, self.mounted = root, trustme.CA(), {}
        for folder in ("data", "hosts", "config"):
            (root / folder).mkdir()
        (root / "config/dwcp.yaml").write_text(CONFIG)

    def issue(self, host, *more, seconds=86400.0):
        """A new certificate in the region's Secret."""
        now = datetime.now(UTC)
        leaf = self.authority.issue_cert(
            host, *(more or [ROLE]), not_before=now, not_after=now + timedelta(seconds=seconds)
        )
        found = tls_files.TlsFiles(
            b"".join(blob.bytes() for blob in leaf.cert_chain_pems),
            leaf.private_key_pem.bytes(),
            self.authority.cert_pem.bytes(),
        )
        for name, content in zip(names.TLS_FILES, vars(found).values(), strict=True):
            self.mounted[names.host_file(host, name)] = content.decode()
        publish(self.root / "hosts", self.mounted)
        return found

    @asynccontextmanager
    async def store(self, *, hosts=True):
        config = self.root / "config/dwcp.yaml"
        options = AgentOptions(
            config=config,
            listen=LOOPBACK,
            admin=LOOPBACK,
            tls=issue(self.authority, self.root / "tls", REGION),
            data=self.root / "data",
            hosts=self.root / "hosts" if hosts else None,
            grace=0.0,
        )
        agent = Agent(options, load_config(config))
        async with alive(agent):
            yield agent.dwcp_port.port


class Host:
    def __init__(self, root, name, files):
        self.name, self.folder, self.said = name, root / name, []
        tls_files.write(self.folder, files)
        self.tls = TlsFolder(self.folder, warn=self.said.append)

    def dial(self, port, expected=REGION):
        async def connect(plan):
            return await dial("127.0.0.1", port, contexts=self.tls.contexts(), expected=expected, plan=plan)

        return connect

    async def look(self, port, **more):
        await certificate_renewal.Renewal(
            self.folder, self.dial(port, **more), "the region", self.said.append
        ).look()

    @property
    def files(self):
        return tls_files.read(self.folder)


@pytest.fixture
def region(tmp_path):
    return Region(tmp_path)


@pytest.mark.slow
async def test_a_machine_stays_protected_beyond_the_life_of_the_certificate_it_began_with(
    region, tmp_path, monkeypatch, capfd
):
    monkeypatch.setattr(certificate_renewal, "LOOK_SECONDS", 0.2)
    short = region.issue(ONE, seconds=4)
    ends = datetime.now(UTC) + timedelta(seconds=4)
    host, other = Host(tmp_path, ONE, short), region.issue(TWO)
    machine = Machine(vda=5 * MIN_BLOCK)
    monkeypatch.setattr(protect_run, "_machine", lambda *_: machine)
    async with region.store() as port:
        options = protect_run.ProtectOptions(
            request=SendRequest(name="db", peer="the region", needs=Capability.POINTS, patience=5),
            dial=host.dial(port),
            tls=host.folder,
            qmp=None,
            every=1.0,
            keep=1,
            state=tmp_path,
            as_json=False,
        )
        protecting = asyncio.ensure_future(protect_run._protect(options, tmp_path / "memory"))
        await until(lambda: points(tmp_path / "data", "db"), "a first copy")
        long = region.issue(ONE)
        await until(lambda: host.files == long, "the next certificate")
        await asyncio.sleep((ends - datetime.now(UTC)).total_seconds())
        machine.write("vda", 3)
        changed = bytes(machine.disks["vda"])
        await until(
            lambda: newest(tmp_path / "data", "db").disk("vda").read_bytes() == changed,
            "a copy by the next certificate",
        )
        protecting.cancel()
        await asyncio.gather(protecting, return_exceptions=True)
    said = capfd.readouterr().err
    assert said.count("renewed this host's certificate; it is valid until") == 1
    assert "no recovery point" not in said
    assert other.key not in (host.files.key, long.key)


async def test_a_host_gets_its_own_key_and_nobody_elses(region, tmp_path):
    one, two = (Host(tmp_path, name, region.issue(name)) for name in (ONE, TWO))
    before = one.files
    new = region.issue(TWO)
    async with region.store() as port:
        await one.look(port)
        await two.look(port)
    assert one.files == before
    assert two.files == new
    assert load_pem_private_key(new.key, None)


async def test_a_host_of_another_region_with_the_same_name_and_authority_gets_no_key(
    region, tmp_path, monkeypatch
):
    monkeypatch.setattr(certificate_renewal, "LATE_PART", 1)
    theirs = region.issue(ONE, Holder("lab", "lab-2", "host").name, seconds=10)
    region.issue(ONE)
    host = Host(tmp_path, ONE, theirs)
    async with region.store() as port:
        await host.look(port)
    assert host.files == theirs
    assert "was not issued for this region" in host.said[0]


@pytest.mark.slow
async def test_a_receiver_without_certificates_is_asked_for_none_and_people_hear_of_it_once(
    region, tmp_path, monkeypatch
):
    monkeypatch.setattr(certificate_renewal, "LATE_PART", 1)
    host = Host(tmp_path, ONE, region.issue(ONE))
    there = issue(region.authority, tmp_path / "there", REGION)
    async with receiving(tmp_path / "received", tls=there, allow=ONE) as receiver:
        own = certificate_renewal.Renewal(
            host.folder, host.dial(receiver.port), "the region", host.said.append
        )
        for _ in range(2):
            await own.look()
    assert len(host.said) == 1
    assert "the region does not renew certificates. Install a new certificate" in host.said[0]
