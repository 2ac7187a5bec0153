import re
from pathlib import Path

import pytest

from charts_py.cli import main

DIGEST = "sha256:" + "5e" * 32
FLEET = """\
environment: {name}
version: 3.8.0
images: {images}
regions: [{{name: one}}]
"""


def run_operator(capsys: pytest.CaptureFixture[str], *args: str) -> tuple[int, str]:
    """Run `novacron operator deployment`. Return the exit code and either the image or the error output."""
    code = main(["operator", "deployment", *args])
    output = capsys.readouterr()
    images = [line.partition("image: ")[2] for line in output.out.splitlines() if " image: " in line]
    return code, images[0] if images else output.err


def write_fleet(root: Path, name: str, images: str) -> None:
    (root / "fleet").mkdir(exist_ok=True)
    (root / "fleet" / f"{name}.yaml").write_text(FLEET.format(name=name, images=images))


def test_deployment_pulls_only_from_a_named_registry(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    root_args = ("--root", str(tmp_path))
    for args, policy in (((), "Never"), (("--registry", "ghcr.io/acme"), "IfNotPresent")):
        assert main(["operator", "deployment", *root_args, *args]) == 0
        assert re.findall(r"imagePullPolicy: (\w+)", capsys.readouterr().out) == [policy]
    write_fleet(tmp_path, "lab", "{}")
    assert run_operator(capsys, *root_args) == (0, "novacron/operator:3.8.0")
    result = run_operator(capsys, *root_args, "--registry", "ghcr.io/acme", "--tag", "3.7.0")
    assert result == (0, "ghcr.io/acme/novacron/operator:3.7.0")


def test_deployment_takes_registry_and_digest_from_fleet_if_all_regions_agree(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    root_args = ("--root", str(tmp_path))
    write_fleet(tmp_path, "lab", f"{{registry: ghcr.io/acme, operator: {{digest: '{DIGEST}'}}}}")
    assert run_operator(capsys, *root_args) == (0, f"ghcr.io/acme/novacron/operator:3.8.0@{DIGEST}")
    assert run_operator(capsys, *root_args, "--tag", "3.9.0") == (0, "ghcr.io/acme/novacron/operator:3.9.0")
    write_fleet(tmp_path, "other", "{registry: ghcr.io/other}")
    code, output = run_operator(capsys, *root_args)
    assert (code, "use different images" in output) == (2, True)
