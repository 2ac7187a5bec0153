"""API tokens and custom resources that users created with an earlier release are still accepted."""

import json
import urllib.request

import jsonschema
import pytest
import yaml

from tests.released.data import HERE
from tests.released.public import definitions, free_ports, running

TOKEN = "novacron.ann.9MEBexdPwNeszaMf40oi_SQsYHBB09mWoTttLqpxNTo"
LINE = "admin sha256:1c1afa01b88249603bafd173aba5641d65995b87d057f5a02e39a7db459d8756"
"""The output of `dwcp-runtime api token ann --role admin` in release 954639e."""


def test_released_token_still_authenticates(tmp_path):
    (tmp_path / "ann").write_text(LINE)
    address, metrics = free_ports(2)
    command = ["dwcp-runtime", "api", "--listen", address, "--metrics", metrics, "--tokens", str(tmp_path)]
    command += ["--consensus", "127.0.0.1:1", "--agents", "127.0.0.1:1"]
    request = urllib.request.Request(
        f"http://{address}/v1/region", headers={"Authorization": f"Bearer {TOKEN}"}
    )
    bodies = []

    def fetch_region() -> None:
        with urllib.request.urlopen(request, timeout=10) as response:
            bodies.append(json.load(response))

    with running(command, fetch_region):
        assert bodies[0]["region"]


@pytest.mark.parametrize(
    "released",
    list(yaml.safe_load_all((HERE / "objects.yaml").read_text())),
    ids=lambda released: released["kind"],
)
def test_released_custom_resource_is_still_valid(released, monkeypatch):
    monkeypatch.chdir(HERE.parents[1])
    (schema,) = (
        version["schema"]["openAPIV3Schema"]
        for crd in definitions()
        for version in crd["versions"]
        if (crd["names"]["kind"], version["name"]) == (released["kind"], "v1")
    )
    jsonschema.validate(released, schema)
