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
from dwcp_runtime.node_agent.agent import Agent, AgentOptions, Ending
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.process import logs
from dwcp_runtime.transport.progress import State
from tests.fakes.mounted_volume import publish
from tests.fakes.transfer_agent import LOOPBACK, alive, ask, issue, metric
from tests.fakes.transfer_engine import FakeEngine

SOUND = "environment: lab\nregion: lab-1\npeers:\n- {region: lab-2, endpoint: '127.0.0.1:9'}\n"
ORDER = {"path": "disk.img", "name": "disk.img", "peer": "lab-2"}


class Life:
    """An agent on free ports over a fake engine, with a clock that stands still."""

    def __init__(self, root, *, stubborn=False, **options):
        self.mount = root / "config"
        self.publish(SOUND)
        (root / "data").mkdir()
        (root / "data" / "disk.img").write_bytes(b"x")
        path = self.mount / "dwcp.yaml"
        given = AgentOptions(
            config=path, listen=LOOPBACK, admin=LOOPBACK, tls=None, data=root / "data", grace=80.0
        )
        self.now = 1000.0
        self.engine = FakeEngine(stubborn=stubborn)
        self.agent = Agent(
            replace(given, **options), load_config(path), lambda *_: self.engine, clock=lambda: self.now
        )

    def publish(self, text):
        """Change the ConfigMap."""
        publish(self.mount, {"dwcp.yaml": text})

    async def ask(self, method, path, **options):
        return await ask(self.agent.admin.port, method, path, **options)

    async def failures(self, what):
        _, text = await self.ask("GET", "/metrics")
        return metric(text, f'{contract.RELOAD_FAILURES.name}{{what="{what}"}}')


@asynccontextmanager
async def started(root, **options):
    life = Life(root, **options)
    async with alive(life.agent) as life.task:
        yield life


@pytest.fixture
def life(tmp_path):
    return started(tmp_path)


async def test_every_metric_of_the_agent_has_its_figure_with_a_value_for_each_label(life):
    await life.ask("POST", "/transfers", json=ORDER)
    life.engine.sent[0].moves(wire=10)
    await life.agent.probe_paths()
    figures = life.agent._figures()
    missing = [each.name for each in contract.METRICS if each.app == names.DWCP and each not in figures]
    assert not missing, "say in Agent._figures, in dwcp_runtime/node_agent/agent.py, what they are now"
    for each, samples in figures.items():
        assert {len(labels) for labels, _ in samples} <= {len(each.labels)}, each.name


async def test_an_agent_answers_to_the_names_of_its_machine_and_to_those_it_was_told(tmp_path, monkeypatch):
    monkeypatch.setattr("socket.getfqdn", lambda: "node-1.example.com")
    async with started(tmp_path, admin_names=("agents.example.net",)) as life:
        for name in ("node-1.example.com:9101", "agents.example.net", "novacron-dwcp-store-0.x.novacron"):
            while (await life.ask("GET", "/ready", headers={"Host": name}))[0] != 200:
                await asyncio.sleep(0.01)
        assert (await life.ask("GET", "/ready", headers={"Host": "node-2.example.com"}))[0] == 421


async def test_an_idle_agent_ends_at_the_first_signal(life):
    life.agent.stop()
    assert await life.task is Ending.DRAINED
    assert life.engine.incoming.closed


async def test_a_draining_agent_is_not_ready_takes_nothing_and_ends_with_its_last_transfer(life):
    assert (await life.ask("POST", "/transfers", json=ORDER))[0] == 201
    life.agent.stop()
    assert (await life.ask("GET", "/ready"))[0] == 503
    assert (await life.ask("GET", "/healthz"))[0] == 200
    assert metric((await life.ask("GET", "/metrics"))[1], contract.DRAINING.name) == 1
    assert (await life.ask("POST", "/transfers", json=ORDER))[0] == 503
    assert life.engine.incoming.drained == 1
    life.now += 79.0
    await life.agent.tick()
    assert not life.task.done()
    life.engine.sent[0].end()
    assert await life.task is Ending.DRAINED


async def test_incoming_transfers_are_waited_for_too(life):
    life.engine.incoming.idle.clear()
    life.agent.stop()
    await life.ask("GET", "/healthz")
    assert not life.task.done()
    life.engine.incoming.idle.set()
    assert await life.task is Ending.DRAINED


async def test_what_still_runs_after_the_grace_is_cut(life):
    await life.ask("POST", "/transfers", json=ORDER)
    life.agent.stop()
    life.now += 80.0
    await life.agent.tick()
    assert await life.task is Ending.CUT
    assert life.engine.sent[0].progress().state is State.CANCELLED
    assert life.engine.incoming.interrupted == 1


async def test_a_second_signal_ends_at_once_whatever_runs(tmp_path):
    async with started(tmp_path, stubborn=True) as life:
        life.engine.incoming.idle.clear()
        await life.ask("POST", "/transfers", json=ORDER)
        life.agent.stop()
        life.agent.stop()
        assert await life.task is Ending.DROPPED


async def test_a_turned_link_brings_new_peers_and_settings_to_everybody(life):
    life.publish(SOUND + "- {region: lab-3, endpoint: '127.0.0.1:10'}\nnetworking: {mtu: 9000}\n")
    await life.agent.reload()
    assert [config.networking.mtu for config in life.engine.configured] == [9000]
    _, answer = await life.ask("GET", "/links")
    assert [link["region"] for link in answer["links"]] == ["lab-2", "lab-3"]
    assert (await life.ask("POST", "/transfers", json={**ORDER, "peer": "lab-3"}))[0] == 201
    assert life.engine.sent[0].order.endpoint == "127.0.0.1:10"
    _, text = await life.ask("GET", "/metrics")
    assert metric(text, contract.CONFIGURED_MTU.name) == 9000


async def test_the_agent_that_stores_tries_its_peers_and_says_why_one_is_not_reached(life):
    await life.agent.probe_peers()
    _, answer = await life.ask("GET", "/links")
    (link,) = answer["links"]
    assert link["reached"] is False
    assert "127.0.0.1:9 cannot be reached" in link["reached_reason"]


@pytest.mark.parametrize("text", ["peers: 1\n", SOUND.replace("lab-1", "lab-7"), "\0"])
async def test_a_bad_file_or_another_regions_keeps_the_configuration_and_is_counted(life, text):
    life.publish(text)
    await life.agent.reload()
    await life.agent.reload()
    assert life.engine.configured == []
    assert await life.failures("config") == 1
    assert (await life.ask("GET", "/ready"))[0] == 200
    assert (await life.ask("POST", "/transfers", json=ORDER))[0] == 201


async def test_bad_certificates_are_counted_before_anybody_connects(tmp_path):
    folder = issue(trustme.CA(), tmp_path / "tls", "lab-1.lab.dwcp.novacron.io")
    async with started(tmp_path, tls=folder) as life:
        await life.agent.reload()
        assert await life.failures("certificates") == 0
        (folder / "tls.crt").write_text("no certificate")
        await life.agent.reload()
        await life.agent.reload()
        assert await life.failures("certificates") == 1


async def test_it_tells_when_its_certificate_ends(tmp_path):
    end = datetime(2030, 1, 2, tzinfo=UTC)
    folder = issue(trustme.CA(), tmp_path / "tls", "lab-1.lab.dwcp.novacron.io", not_after=end)
    async with started(tmp_path, tls=folder) as life:
        _, told = await life.ask("GET", "/metrics")
        assert metric(told, contract.AGENT_CERTIFICATE_END.name) == end.timestamp()
        (folder / "ca.crt").unlink()
        assert (await life.ask("GET", "/metrics"))[0] == 200


async def test_a_new_token_counts_and_a_bad_one_leaves_the_old(tmp_path):
    path = tmp_path / "token"
    path.write_text("first-first-first")

    names = count()

    async def status(life, token):
        headers = {"Authorization": f"Bearer {token}"}
        order = {**ORDER, "name": f"{next(names)}.img"}
        return (await life.ask("POST", "/transfers", json=order, headers=headers))[0]

    async with started(tmp_path, token_file=path) as life:
        assert await status(life, "first-first-first") == 201
        path.write_text("second-second-second")
        await life.agent.reload()
        assert await status(life, "first-first-first") == 401
        assert await status(life, "second-second-second") == 201
        path.write_text("short")
        await life.agent.reload()
        assert await status(life, "second-second-second") == 201
        assert await life.failures("token") == 1


async def test_paths_to_peers_are_reported_and_forgotten_with_them(life, caplog):
    logging.getLogger(logs.ROOT).setLevel(logging.INFO)
    caplog.set_level(logging.INFO)
    await life.agent.probe_paths()
    _, text = await life.ask("GET", "/metrics")
    assert metric(text, f'{contract.PATH_MTU.name}{{peer="lab-2"}}') > 0
    life.publish("environment: lab\nregion: lab-1\n")
    await life.agent.reload()
    await life.agent.probe_paths()
    assert life.agent.paths == {}
    assert "path-mtu" in caplog.messages


async def test_an_agent_without_its_data_folder_says_so_and_serves(tmp_path, caplog):
    async with started(tmp_path, data=tmp_path / "nowhere") as life:
        assert (await life.ask("GET", "/ready"))[0] == 200
        assert (await life.ask("POST", "/transfers", json=ORDER))[0] == 400
    assert "data-directory-missing" in caplog.messages


async def test_outcomes_are_counted_though_nobody_looked_while_they_ran(life):
    await life.ask("POST", "/transfers", json=ORDER)
    life.engine.sent[0].moves(wire=10)
    life.engine.sent[0].end(State.FAILED, code="no-space")
    await life.agent.transfers.wait_idle()
    _, text = await life.ask("GET", "/metrics")
    series = f'{contract.TRANSFERS.name}{{code="no-space",direction="out",outcome="failed"}}'
    assert metric(text, series) == 1
    assert metric(text, f'{contract.WIRE_BYTES.name}{{direction="out",peer="lab-2"}}') == 10
