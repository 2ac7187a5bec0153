import argparse
import os

import pytest

from charts_py.commands import images
from charts_py.contract.program.user_error import MissingToolError, UserError
from charts_py.contract.settings.images import IMAGES
from tests.in_process_cli import ended, novacron
from tests.repository import Repository, write_program

DIGEST = f"sha256:{'5e' * 32}"


@pytest.fixture
def fleet(tmp_path, monkeypatch):
    """A repository with built images, and a `skopeo` that notes what it is told."""
    new = Repository(root=tmp_path)
    ended(new, "init", "--environment", "production")
    (tmp_path / "release.txt").write_text(
        "3.1.0\n" + "".join(f"--digest={each}={DIGEST}\n" for each in IMAGES)
    )
    write_program(tmp_path / "bin/skopeo", f'echo "$@" >>{tmp_path}/told; test ! -e {tmp_path}/broken')
    monkeypatch.setenv("PATH", f"{tmp_path}/bin{os.pathsep}{os.environ['PATH']}")
    return new


def publish(fleet, *words):
    parser = argparse.ArgumentParser()
    images.add_arguments(parser)
    arguments = parser.parse_args(
        ["--publish", "registry.example.com/team", "--root", str(fleet.root), *words]
    )
    return images._publish(fleet.root, arguments)


def test_images_are_pushed_by_the_names_that_the_fleet_file_gives_them(fleet):
    assert publish(fleet) == 0
    told = (fleet.root / "told").read_text()
    assert f"oci-archive:{fleet.root}/api.tar docker://registry.example.com/team/novacron/api:3.1.0\n" in told
    text = (fleet.root / "fleet/production.yaml").read_text()
    assert "version: 3.1.0" in text
    assert text.count(DIGEST) == len(IMAGES)


def test_a_registry_without_folders_gets_flat_names(fleet):
    fleet.change("fleet/production.yaml", "\ndefaults:", "\nimages: {flat: true}\ndefaults:")
    publish(fleet)
    assert "docker://registry.example.com/team/novacron-api:3.1.0\n" in (fleet.root / "told").read_text()


def test_a_fleet_file_names_no_image_that_could_not_be_pushed(fleet):
    before = (fleet.root / "fleet/production.yaml").read_text()
    (fleet.root / "broken").touch()
    with pytest.raises(UserError, match=r"skopeo login registry\.example\.com$"):
        publish(fleet)
    assert (fleet.root / "fleet/production.yaml").read_text() == before


@pytest.mark.parametrize(
    ("words", "told"),
    [
        (("--publish", "Registry/Team"), "invalid value Registry/Team for --publish"),
        (("--publish", "r.example", "--environment", "staging"), "available: production"),
    ],
)
def test_what_would_stop_the_publishing_is_told_before_the_build(fleet, words, told):
    done = novacron(fleet, "images", *words)
    assert done.returncode == 2
    assert told in done.stderr
    assert not (fleet.root / ".novacron/images").exists()


def test_a_missing_builder_is_told_with_the_command_that_installs_it(tmp_path):
    (tmp_path / "pyproject.toml").write_text(
        '[dependency-groups]\nimages = ["pyyaml==6", "not-there==1.2"]\n'
    )
    with pytest.raises(MissingToolError, match=r"run: pip install not-there==1\.2$"):
        images._check_packages(tmp_path)
