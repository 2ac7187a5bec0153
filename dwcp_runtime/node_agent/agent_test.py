import asyncio
import logging
from contextlib import asynccontextmanager
from dataclasses import replace
from datetime import UTC, datetime
from itertools import count

import pytest
import trustme

from charts_py.contract import names
from charts_py.contract.processes import metrics as contract
from dwcp_runtime.node_agent.agent import Agent, AgentOptions, ShutdownOutcome
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.process import logs
from dwcp_runtime.transport.progress import State
from tests.fakes import transfer_agent
from tests.fakes.mounted_volume import update_volume
from tests.fakes.transfer_agent import LOOPBACK, admin_request, metric, write_certificate
from tests.fakes.transfer_engine import FakeEngine

VALID_CONFIG = "environment: lab\nregion: lab-1\npeers:\n- {region: lab-2, endpoint: '127.0.0.1:9'}\n"
REQUEST = {"path": "disk.img", "name": "disk.img", "peer": "lab-2"}


class AgentHarness:
    """An agent on free ports, with a fake engine and a manually advanced clock."""

    def __init__(self, root, *, stubborn=False, **options):
        self.mount = root / "config"
        self.publish(VALID_CONFIG)
        (root / "data").mkdir()
        (root / "data" / "disk.img").write_bytes(b"x")
        path = self.mount / "dwcp.yaml"
        defaults = AgentOptions(
            config=path, listen=LOOPBACK, admin=LOOPBACK, tls=None, data=root / "data", grace=80.0
        )
        self.now = 1000.0
        self.engine = FakeEngine(stubborn=stubborn)
        self.agent = Agent(
            replace(defaults, **options), load_config(path), lambda *_: self.engine, clock=lambda: self.now
        )

    def publish(self, text):
        """Update the mounted ConfigMap."""
        update_volume(self.mount, {"dwcp.yaml": text})

    async def request(self, method, path, **options):
        return await admin_request(self.agent.admin.port, method, path, **options)

    async def reload_failures(self, target):
        _, text = await self.request("GET", "/metrics")
        return metric(text, f'{contract.RELOAD_FAILURES.name}{{what="{target}"}}')


@asynccontextmanager
async def running_agent(root, **options):
    harness = AgentHarness(root, **options)
    async with transfer_agent.running_agent(harness.agent) as harness.task:
        yield harness


@pytest.fixture
def harness(tmp_path):
    return running_agent(tmp_path)


async def test_every_agent_metric_is_exported_with_all_its_labels(harness):
    await harness.request("POST", "/transfers", json=REQUEST)
    harness.engine.sent[0].advance(wire=10)
    await harness.agent.probe_paths()
    all_samples = harness.agent._metric_samples()
    missing = [
        definition.name
        for definition in contract.METRICS
        if definition.app == names.DWCP and definition not in all_samples
    ]
    assert not missing, "add these metrics to Agent._metric_samples in dwcp_runtime/node_agent/agent.py"
    for definition, samples in all_samples.items():
        assert {len(labels) for labels, _ in samples} <= {len(definition.labels)}, definition.name


async def test_admin_port_accepts_fqdn_and_configured_host_names(tmp_path, monkeypatch):
    monkeypatch.setattr("socket.getfqdn", lambda: "node-1.example.com")
    async with running_agent(tmp_path, admin_names=("agents.example.net",)) as harness:
        for name in ("node-1.example.com:9101", "agents.example.net", "novacron-dwcp-store-0.x.novacron"):
            while (await harness.request("GET", "/ready", headers={"Host": name}))[0] != 200:
                await asyncio.sleep(0.01)
        assert (await harness.request("GET", "/ready", headers={"Host": "node-2.example.com"}))[0] == 421


async def test_idle_agent_exits_on_first_signal(harness):
    harness.agent.stop()
    assert await harness.task is ShutdownOutcome.DRAINED
    assert harness.engine.incoming.closed


async def test_draining_agent_is_unready_rejects_transfers_and_exits_after_the_last_one(harness):
    assert (await harness.request("POST", "/transfers", json=REQUEST))[0] == 201
    harness.agent.stop()
    assert (await harness.request("GET", "/ready"))[0] == 503
    assert (await harness.request("GET", "/healthz"))[0] == 200
    assert metric((await harness.request("GET", "/metrics"))[1], contract.DRAINING.name) == 1
    assert (await harness.request("POST", "/transfers", json=REQUEST))[0] == 503
    assert harness.engine.incoming.drained == 1
    harness.now += 79.0
    await harness.agent.tick()
    assert not harness.task.done()
    harness.engine.sent[0].end()
    assert await harness.task is ShutdownOutcome.DRAINED


async def test_drain_waits_for_incoming_transfers(harness):
    harness.engine.incoming.idle.clear()
    harness.agent.stop()
    await harness.request("GET", "/healthz")
    assert not harness.task.done()
    harness.engine.incoming.idle.set()
    assert await harness.task is ShutdownOutcome.DRAINED


async def test_transfers_are_interrupted_when_grace_period_expires(harness):
    await harness.request("POST", "/transfers", json=REQUEST)
    harness.agent.stop()
    harness.now += 80.0
    await harness.agent.tick()
    assert await harness.task is ShutdownOutcome.CUT
    assert harness.engine.sent[0].progress().state is State.CANCELLED
    assert harness.engine.incoming.interrupted == 1


async def test_second_signal_exits_immediately_despite_running_transfers(tmp_path):
    async with running_agent(tmp_path, stubborn=True) as harness:
        harness.engine.incoming.idle.clear()
        await harness.request("POST", "/transfers", json=REQUEST)
        harness.agent.stop()
        harness.agent.stop()
        assert await harness.task is ShutdownOutcome.DROPPED


async def test_config_reload_applies_new_peers_and_settings_everywhere(harness):
    harness.publish(VALID_CONFIG + "- {region: lab-3, endpoint: '127.0.0.1:10'}\nnetworking: {mtu: 9000}\n")
    await harness.agent.reload()
    assert [config.networking.mtu for config in harness.engine.configured] == [9000]
    _, response = await harness.request("GET", "/links")
    assert [link["region"] for link in response["links"]] == ["lab-2", "lab-3"]
    assert (await harness.request("POST", "/transfers", json={**REQUEST, "peer": "lab-3"}))[0] == 201
    assert harness.engine.sent[0].request.endpoint == "127.0.0.1:10"
    _, text = await harness.request("GET", "/metrics")
    assert metric(text, contract.CONFIGURED_MTU.name) == 9000


async def test_peer_probe_reports_reason_for_unreachable_peer(harness):
    await harness.agent.probe_peers()
    _, response = await harness.request("GET", "/links")
    (link,) = response["links"]
    assert link["reached"] is False
    assert "127.0.0.1:9 cannot be reached" in link["reached_reason"]


@pytest.mark.parametrize("text", ["peers: 1\n", VALID_CONFIG.replace("lab-1", "lab-7"), "\0"])
async def test_reload_of_invalid_or_foreign_config_keeps_old_config_and_counts_failure(harness, text):
    harness.publish(text)
    await harness.agent.reload()
    await harness.agent.reload()
    assert harness.engine.configured == []
    assert await harness.reload_failures("config") == 1
    assert (await harness.request("GET", "/ready"))[0] == 200
    assert (await harness.request("POST", "/transfers", json=REQUEST))[0] == 201


async def test_bad_certificates_are_counted_before_any_connection(tmp_path):
    directory = write_certificate(trustme.CA(), tmp_path / "tls", "lab-1.lab.dwcp.novacron.io")
    async with running_agent(tmp_path, tls=directory) as harness:
        await harness.agent.reload()
        assert await harness.reload_failures("certificates") == 0
        (directory / "tls.crt").write_text("no certificate")
        await harness.agent.reload()
        await harness.agent.reload()
        assert await harness.reload_failures("certificates") == 1


async def test_certificate_expiry_is_exported_as_metric(tmp_path):
    expiry = datetime(2030, 1, 2, tzinfo=UTC)
    directory = write_certificate(
        trustme.CA(), tmp_path / "tls", "lab-1.lab.dwcp.novacron.io", not_after=expiry
    )
    async with running_agent(tmp_path, tls=directory) as harness:
        _, text = await harness.request("GET", "/metrics")
        assert metric(text, contract.AGENT_CERTIFICATE_EXPIRY.name) == expiry.timestamp()
        (directory / "ca.crt").unlink()
        assert (await harness.request("GET", "/metrics"))[0] == 200


async def test_token_reload_applies_valid_token_and_ignores_invalid_one(tmp_path):
    path = tmp_path / "token"
    path.write_text("first-first-first")

    names = count()

    async def status(harness, token):
        headers = {"Authorization": f"Bearer {token}"}
        body = {**REQUEST, "name": f"{next(names)}.img"}
        return (await harness.request("POST", "/transfers", json=body, headers=headers))[0]

    async with running_agent(tmp_path, token_file=path) as harness:
        assert await status(harness, "first-first-first") == 201
        path.write_text("second-second-second")
        await harness.agent.reload()
        assert await status(harness, "first-first-first") == 401
        assert await status(harness, "second-second-second") == 201
        path.write_text("short")
        await harness.agent.reload()
        assert await status(harness, "second-second-second") == 201
        assert await harness.reload_failures("token") == 1


async def test_path_mtu_is_exported_and_removed_with_its_peer(harness, caplog):
    logging.getLogger(logs.ROOT).setLevel(logging.INFO)
    caplog.set_level(logging.INFO)
    await harness.agent.probe_paths()
    _, text = await harness.request("GET", "/metrics")
    assert metric(text, f'{contract.PATH_MTU.name}{{peer="lab-2"}}') > 0
    harness.publish("environment: lab\nregion: lab-1\n")
    await harness.agent.reload()
    await harness.agent.probe_paths()
    assert harness.agent.paths == {}
    assert "path-mtu" in caplog.messages


async def test_missing_data_directory_is_logged_and_agent_still_serves(tmp_path, caplog):
    async with running_agent(tmp_path, data=tmp_path / "nowhere") as harness:
        assert (await harness.request("GET", "/ready"))[0] == 200
        assert (await harness.request("POST", "/transfers", json=REQUEST))[0] == 400
    assert "data-directory-missing" in caplog.messages


async def test_outcome_is_counted_for_transfer_never_observed_while_running(harness):
    await harness.request("POST", "/transfers", json=REQUEST)
    harness.engine.sent[0].advance(wire=10)
    harness.engine.sent[0].end(State.FAILED, code="no-space")
    await harness.agent.transfers.wait_idle()
    _, text = await harness.request("GET", "/metrics")
    series = f'{contract.TRANSFERS.name}{{code="no-space",direction="out",outcome="failed"}}'
    assert metric(text, series) == 1
    assert metric(text, f'{contract.WIRE_BYTES.name}{{direction="out",peer="lab-2"}}') == 10


async def test_store_without_vms_refuses_a_file_that_would_exclude_them_from_backups(tmp_path):
    async with running_agent(tmp_path) as harness:
        assert (await harness.request("PUT", "/files/vm/.kopiaignore", data=b"*"))[0] == 201
        assert (await harness.request("PUT", "/files/.kopiaignore", data=b"*"))[0] == 409
    assert not (tmp_path / "data/.kopiaignore").exists()
