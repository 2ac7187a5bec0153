"""A host comes to a fleet that `novacron init` began: the operator, `novacron host` and `dwcp join`."""

import asyncio
import json
import os
import sys
from contextlib import asynccontextmanager

import pytest
import yaml

from charts_py.contract import names
from charts_py.fleet.read import read_fleet
from charts_py.resources.dwcp import dwcp
from charts_py.resources.operator.operator import novacron_region
from dwcp_runtime.node_agent.agent import Agent, AgentOptions
from dwcp_runtime.node_agent.config import load_config
from dwcp_runtime.process import tls_files
from dwcp_runtime.process.certificate_names import leaf, names_of
from tests.fakes.mounted_volume import publish
from tests.fakes.transfer_agent import LOOPBACK, alive
from tests.operator import fake_region
from tests.operator.fake_region import KINDS, until
from tests.repository import NOVACRON, ROOT, printed

pytestmark = pytest.mark.long(seconds=15)

ONE, TWO = "kvm-1.example", "kvm-2.example"
DWCP = (sys.executable, "-m", "dwcp_runtime.cli.dwcp")


class Fleet:
    """As `novacron init` begins it, with two hosts."""

    def __init__(self, root):
        self.root, self.file = root / "fleet-of-mine", root / "fleet-of-mine/fleet/example.yaml"
        printed(*NOVACRON, "init", self.root, "--environment", "example", "--region", "local")
        self.hosts(ONE, TWO)

    def hosts(self, *hosts, port=8888):
        found = yaml.safe_load(self.file.read_text())
        found["regions"][0] |= {
            "network": {"dwcpEndpoint": f"localhost:{port}"},
            "store": {"hosts": [{"name": host} for host in hosts]},
        }
        self.file.write_text(yaml.dump(found))

    @property
    def region(self):
        return read_fleet(self.root / "fleet")[0].regions[0]


async def run(*words, given="", **environment):
    """A program's exit code, and what it prints on both streams."""
    process = await asyncio.create_subprocess_exec(
        *words,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": str(ROOT), **environment},
    )
    told, said = await process.communicate(given.encode())
    return process.returncode, told.decode(), said.decode()


@asynccontextmanager
async def store(played, fleet, root):
    """Its pod, with what is mounted there. Gives the port."""
    for folder, secret in (("tls", names.tls_secret(names.DWCP)), ("hosts", names.DWCP_HOSTS)):
        publish(root / folder, {name: each.decode() for name, each in played.secret(secret).items()})
    (config,) = (each for each in dwcp.manifests(fleet.region) if each["kind"] == "ConfigMap")
    publish(root / "config", config["data"])
    file = root / "config" / names.DWCP_CONFIG_FILE
    options = AgentOptions(
        config=file,
        listen=LOOPBACK,
        admin=LOOPBACK,
        tls=root / "tls",
        data=root,
        hosts=root / "hosts",
        grace=0,
    )
    agent = Agent(options, load_config(file))
    async with alive(agent):
        yield agent.dwcp_port.port


@asynccontextmanager
async def cluster(tmp_path):
    """What the operator has made of the fleet, and a kubeconfig that leads there."""
    fleet = Fleet(tmp_path)
    (tmp_path / "account").mkdir()
    async with fake_region.region(tmp_path / "account") as played:
        await played.deliver()
        for made in (*dwcp.manifests(fleet.region), novacron_region(fleet.region)):
            if made["kind"] in KINDS:
                await played.server.put(KINDS[made["kind"]].path, made)
        async with fake_region.operator(played), played.server.served(tmp_path / "account") as where:
            kubeconfig = {
                "current-context": "lab",
                "contexts": [{"name": "lab", "context": {"cluster": "lab"}}],
                "clusters": [{"name": "lab", "cluster": {"server": where.url}}],
            }
            (tmp_path / "kubeconfig").write_text(json.dumps(kubeconfig))
            await until(lambda: len(played.secret(names.DWCP_HOSTS)) == 6)
            yield played, fleet


def host(fleet, name):
    kubeconfig = str(fleet.root.parent / "kubeconfig")
    return run(*NOVACRON, "host", name, "--root", fleet.root, KUBECONFIG=kubeconfig)


async def test_a_host_is_let_in_by_one_command_on_each_side(tmp_path):
    async with cluster(tmp_path) as (played, fleet), store(played, fleet, tmp_path) as port:
        fleet.hosts(ONE, TWO, port=port)
        code, invitation, said = await host(fleet, ONE)
        assert (code, said) == (0, "")
        folder = tmp_path / "etc"
        code, told, said = await run(*DWCP, "join", "--tls", folder, "--json", given=invitation)
        assert code == 0, said
        found = json.loads(told)
        assert found["renews"]
        assert found["next"] == f"dwcp protect --all localhost:{port} --tls {folder}"
        before = tls_files.read(folder)
        assert ONE in names_of(leaf(before.certificate))

        # It never takes the place of another host's, and may be given again.
        _, other, _ = await host(fleet, TWO)
        code, told, said = await run(*DWCP, "join", "--tls", folder, given=other)
        assert (code, told) == (2, "")
        assert f"a different certificate (for {ONE}" in said
        assert tls_files.read(folder) == before
        code, told, _ = await run(*DWCP, "join", "--tls", folder, given=invitation)
        assert code == 0
        assert "`dwcp protect` renews it" in told


async def test_who_is_no_host_yet_is_told_what_to_do(tmp_path):
    async with cluster(tmp_path) as (_, fleet):
        code, told, said = await host(fleet, "kvm-3.example")
        assert (code, told) == (2, "")
        assert "Add it to fleet/example.yaml" in said
        fleet.hosts("kvm-3.example")
        code, told, said = await host(fleet, "kvm-3.example")
        assert (code, told) == (1, "")
        assert "does not list the host kvm-3.example yet" in said
