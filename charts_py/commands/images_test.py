import argparse
import os

import pytest

from charts_py.commands import images
from charts_py.contract.program.user_error import UserError
from charts_py.contract.settings.images import IMAGES
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, write_program

DIGEST = f"sha256:{'5e' * 32}"


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    """Create a repository with built images and a fake `skopeo` that records its arguments."""
    repository = Repository(root=tmp_path)
    novacron_output(repository, "init", "--environment", "production")
    (tmp_path / "release.txt").write_text(
        "3.1.0\n" + "".join(f"--digest={each}={DIGEST}\n" for each in IMAGES)
    )
    write_program(tmp_path / "bin/skopeo", f'echo "$@" >>{tmp_path}/calls; test ! -e {tmp_path}/broken')
    monkeypatch.setenv("PATH", f"{tmp_path}/bin{os.pathsep}{os.environ['PATH']}")
    return repository


def publish(fleet, *args):
    parser = argparse.ArgumentParser()
    images.add_arguments(parser)
    arguments = parser.parse_args(
        ["--publish", "registry.example.com/team", "--root", str(fleet.root), *args]
    )
    return images._publish(fleet.root, arguments)


def test_publish_pushes_images_and_pins_version_and_digests_in_fleet_file(fleet):
    assert publish(fleet) == 0
    calls = (fleet.root / "calls").read_text()
    assert (
        f"oci-archive:{fleet.root}/api.tar docker://registry.example.com/team/novacron/api:3.1.0\n" in calls
    )
    text = (fleet.root / "fleet/production.yaml").read_text()
    assert "version: 3.1.0" in text
    assert text.count(DIGEST) == len(IMAGES)


def test_publish_uses_flat_image_names_if_images_flat_is_set(fleet):
    fleet.change("fleet/production.yaml", "\ndefaults:", "\nimages: {flat: true}\ndefaults:")
    publish(fleet)
    assert "docker://registry.example.com/team/novacron-api:3.1.0\n" in (fleet.root / "calls").read_text()


def test_failed_push_leaves_fleet_file_unchanged(fleet):
    before = (fleet.root / "fleet/production.yaml").read_text()
    (fleet.root / "broken").touch()
    with pytest.raises(UserError, match=r"skopeo login registry\.example\.com$"):
        publish(fleet)
    assert (fleet.root / "fleet/production.yaml").read_text() == before


@pytest.mark.parametrize(
    ("args", "message"),
    [
        (("--publish", "Registry/Team"), "invalid value Registry/Team for --publish"),
        (("--publish", "r.example", "--environment", "staging"), "available: production"),
    ],
)
def test_invalid_publish_arguments_are_rejected_before_the_build(fleet, args, message):
    result = novacron(fleet, "images", *args)
    assert result.returncode == 2
    assert message in result.stderr
    assert not (fleet.root / ".novacron/images").exists()
