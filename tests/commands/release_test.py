"""`novacron release`: set the version and the image digests in fleet files."""

import json

import pytest

from charts_py.commands import exit_codes
from charts_py.fleet.read import read_fleet
from tests.repository import Repository

DIGEST = f"sha256:{'5e' * 32}"
FLEET = "# ours\r\nenvironment: {name}\r\nversion: '3.7.0'   # tested\r\nregions:\r\n  - name: lab-1\r\n"
IMAGES = ("api", "consensus", "dwcp-network", "operator")
ALL_DIGESTS = [word for image in IMAGES for word in ("--digest", f"{image}={DIGEST}")]


@pytest.fixture
def repository(tmp_path):
    """Two environments, saved with a BOM and CRLF as a Windows editor does."""
    (tmp_path / "fleet").mkdir()
    for name in ("lab", "shop"):
        text = "\ufeff" + FLEET.replace("{name}", name)
        (tmp_path / f"fleet/{name}.yaml").write_bytes(text.encode())
    return Repository(root=tmp_path)


def files(repository):
    return {file.name: file.read_bytes() for file in (repository.root / "fleet").iterdir()}


def regions(repository):
    """Return the region of each environment."""
    return {each.name: each.regions[0] for each in read_fleet(repository.root / "fleet")}


def refused(repository, *argv):
    """Run `novacron release`, assert that it fails without changing a file, and return standard error."""
    before = files(repository)
    result = repository.novacron("release", *argv)
    assert result.returncode == exit_codes.BAD_INPUT
    assert files(repository) == before
    return result.stderr


def test_release_sets_the_registry_version_and_digest_of_every_image(repository):
    result = repository.novacron("release", "3.8.0", *ALL_DIGESTS, "--registry", "registry.example/team")

    assert result.returncode == 0, result.stderr
    assert result.stdout.endswith("now run: novacron synth\n")
    for region in regions(repository).values():
        for image in IMAGES:
            assert region.image(image) == f"registry.example/team/novacron/{image}:3.8.0@{DIGEST}"


@pytest.mark.slow
def test_release_preserves_the_rest_of_the_fleet_files(repository):
    before = files(repository)
    repository.novacron("release", "3.8.0", "--environment", "lab")

    assert files(repository) == {**before, "lab.yaml": before["lab.yaml"].replace(b"3.7.0", b"3.8.0")}


@pytest.mark.slow
def test_release_dry_run_reports_the_same_changes_and_writes_nothing(repository):
    before = files(repository)
    dry_run = json.loads(repository.novacron("release", "3.8.0", *ALL_DIGESTS, "--json", "--dry-run").stdout)

    assert files(repository) == before
    result = json.loads(repository.novacron("release", "3.8.0", *ALL_DIGESTS, "--json").stdout)
    assert (dry_run.pop("written"), result.pop("written")) == (False, True)
    assert dry_run == result
    assert result["changes"][0] == {
        "file": "fleet/lab.yaml",
        "path": "version",
        "before": "3.7.0",
        "after": "3.8.0",
    }


@pytest.mark.slow
def test_repeated_release_changes_nothing(repository):
    repository.novacron("release", "3.8.0", *ALL_DIGESTS)
    before = files(repository)
    assert repository.novacron("release", "3.8.0", *ALL_DIGESTS).stdout.startswith("nothing to change")
    assert files(repository) == before


@pytest.mark.slow
def test_release_refuses_to_keep_an_old_digest_with_a_new_version(repository):
    repository.novacron("release", "3.8.0", *ALL_DIGESTS)
    output = refused(repository, "3.9.0", *ALL_DIGESTS[2:])
    assert "fleet/lab.yaml:7:13: images.api.digest: pins another build" in output


@pytest.mark.slow
def test_release_replaces_an_old_image_tag(repository):
    repository.change(
        "fleet/lab.yaml", "version: '3.7.0'", "images: {operator: {tag: 3.7.0}}\nversion: '3.7.0'"
    )
    repository.novacron("release", "3.8.0")

    assert regions(repository)["lab"].image("operator") == "novacron/operator:3.8.0"


@pytest.mark.slow
def test_region_with_its_own_version_does_not_get_the_new_build(repository):
    repository.change("fleet/lab.yaml", "regions:", "images: {operator: {tag: 3.7.0}}\nregions:")
    repository.change("fleet/lab.yaml", "name: lab-1", "name: lab-1\n    version: 3.7.0")
    repository.novacron("release", "3.8.0", *ALL_DIGESTS)

    assert [regions(repository)["lab"].image(each) for each in IMAGES] == [
        f"novacron/{each}:3.7.0" for each in IMAGES
    ]


@pytest.mark.slow
def test_manually_edited_version_runs_by_tag_and_synth_warns(repository):
    repository.novacron("release", "3.8.0", *ALL_DIGESTS)
    repository.change("fleet/lab.yaml", "name: lab-1", "name: lab-1\n    version: 3.9.0")
    repository.change("fleet/shop.yaml", "version: '3.8.0'", "version: '3.9.0'")

    assert {each.image("api") for each in regions(repository).values()} == {"novacron/api:3.9.0"}
    output = repository.novacron("synth", "--all-warnings").stdout
    for location in ("fleet/lab.yaml:16:14: regions[0].version", "fleet/shop.yaml:3:10: version"):
        assert f"warning: {location}: this version runs by tag, because `images` pins version 3.8.0" in output


@pytest.mark.slow
def test_region_with_its_own_tag_does_not_inherit_the_fleet_digest(repository):
    repository.novacron("release", "3.8.0", *ALL_DIGESTS)
    repository.change(
        "fleet/lab.yaml", "name: lab-1", "name: lab-1\n    images: {api: {tag: 3.8.1}, operator: {}}"
    )

    lab = regions(repository)["lab"]
    assert lab.image("api") == "novacron/api:3.8.1"
    assert lab.image("operator") == f"novacron/operator:3.8.0@{DIGEST}"


@pytest.mark.slow
def test_release_refuses_an_old_region_digest_unless_the_region_pins_its_version(repository):
    old = f"sha256:{'11' * 32}"
    repository.change(
        "fleet/lab.yaml", "name: lab-1", f"name: lab-1\n    images: {{api: {{digest: '{old}'}}}}"
    )
    output = refused(repository, "3.8.0", *ALL_DIGESTS)
    assert "fleet/lab.yaml:6:28: regions[0].images.api.digest: pins another build" in output

    repository.change("fleet/lab.yaml", "name: lab-1", "name: lab-1\n    version: 3.7.0")
    assert repository.novacron("release", "3.8.0", *ALL_DIGESTS[:2]).returncode == 0
    assert regions(repository)["lab"].image("api") == f"novacron/api:3.7.0@{old}"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("argv", "message"),
    [
        (("latest",), "latest is not a valid version; expected three numbers, such as 4.0.0"),
        (("3.8.0", "--digest", f"web={DIGEST}"), f"unknown image web; allowed: {', '.join(IMAGES)}"),
        (("3.8.0", "--digest", "api=3.8.0"), "expected IMAGE=sha256:DIGITS with 64"),
        (("3.8.0", "--environment", "prod"), "--environment prod: unknown environment; available: lab, shop"),
        (("3.8.0", "--registry", "https://x"), "--registry https://x is not a valid registry; expected HOST"),
    ],
)
def test_release_rejects_invalid_arguments(repository, argv, message):
    assert message in refused(repository, *argv)
