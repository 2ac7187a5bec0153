"""A team's images live in `fleet/images/`, reach its containers, and are promoted with their digests."""

import json

import pytest
import yaml

from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_fleet, read_for_environment
from charts_py.resources.additions import with_additions
from tests.fakes.reviewed_change import workload
from tests.in_process_cli import novacron, novacron_output
from tests.repository import Repository, git
from tests.review.pull_requests import commit

DIGEST, OLD_DIGEST = f"sha256:{'5e' * 32}", f"sha256:{'11' * 32}"
WEB = "registry.example.com:5000/shop/web"
STAGING, PRODUCTION = (f"fleet/images/shop/{name}.yaml" for name in ("staging", "production"))


def write(repository, path, text):
    (repository.root / path).parent.mkdir(parents=True, exist_ok=True)
    (repository.root / path).write_bytes(text.encode())


def read(repository, path):
    return (repository.root / path).read_bytes().decode()


@pytest.fixture
def fleet(tmp_path):
    repository = Repository(root=tmp_path)
    for name, version in (("staging", "3.8.0"), ("production", "3.7.0")):
        text = f"environment: {name}\nversion: {version}\nregions: [{{name: {name}-1}}]\n"
        write(repository, f"fleet/{name}.yaml", text)
        write(repository, f"fleet/images/search/{name}.yaml", f"indexer: {{image: 'indexer:{version}'}}\n")
    write(repository, STAGING, f"web:\n  image: {WEB}:1.5.0@{DIGEST}\n")
    write(repository, PRODUCTION, f"web:\n  image: {WEB}:1.4.2\n")
    return repository


@pytest.mark.parametrize(
    ("image", "namespace", "is_replaced"),
    [
        (WEB, "shop", True),
        (f"{WEB}:0.1@{OLD_DIGEST}", "shop", True),
        ("web", "shop", True),
        (f"{WEB}-admin:0.1", "shop", False),
        (f"{WEB}:0.1", "search", False),
    ],
)
def test_container_gets_the_listed_image_of_its_namespace(fleet, image, namespace, is_replaced):
    production = read_fleet(fleet.root / "fleet")[0].regions[0]
    pod = f"{{initContainers: [{{image: '{image}'}}], containers: [{{image: '{image}'}}]}}"
    (result,) = with_additions(production, [workload("web", pod, namespace=namespace)], user=True)
    expected = [{"image": f"{WEB}:1.4.2" if is_replaced else image}]
    assert result["spec"]["template"]["spec"] == {"initContainers": expected, "containers": expected}


@pytest.mark.parametrize(
    ("path", "text", "message"),
    [
        (
            PRODUCTION,
            "web: web:1.0\n",
            "production.yaml:1:6: web: expected the form NAME: {image: REPOSITORY:TAG}",
        ),
        (PRODUCTION, "web: {image: web}\n", "production.yaml:1:14: web.image: expected REPOSITORY:TAG"),
        (PRODUCTION, "web: {image: 'web:1@sha256:12'}\n", "64 hexadecimal digits"),
        (PRODUCTION, "web: {image: 'web:1', regions: [west]}\n", "web.regions: expected entries of the form"),
        (PRODUCTION, "web: {image: 'web:1', regions: {west: 'web:2'}}\n", "web.regions.west: expected the"),
        (
            PRODUCTION,
            "web: {image: 'web:1', regions: {production-2: {image: 'web:2'}}}\n",
            "has no region with this name, so the pin would be ignored; did you mean production-1?",
        ),
        (PRODUCTION, "# Nothing yet.\n", "the file lists no image"),
        (PRODUCTION, "- web\n", "expected entries of the form"),
        ("fleet/images/shop/prodution.yaml", "", "did you mean production.yaml?"),
        ("fleet/images/production.yaml", "", "NAMESPACE/ENVIRONMENT.yaml"),
        ("fleet/images/Shop Team/production.yaml", "", "not a valid namespace name"),
    ],
)
def test_invalid_or_misplaced_file_blocks_its_environment(fleet, path, text, message):
    write(fleet, path, text)
    with pytest.raises(FleetError) as error:
        read_for_environment(fleet.root / "fleet", "production")
    assert message in str(error.value)


def test_invalid_file_of_another_environment_does_not_block(fleet):
    write(fleet, STAGING, "web: [\n")
    _, problems = read_for_environment(fleet.root / "fleet", "production")
    assert [problem.location.file.endswith(STAGING) for problem in problems] == [True]


def test_promotion_of_one_namespace_changes_only_its_file(fleet):
    before = {path: path.read_bytes() for path in fleet.root.rglob("*.yaml")}
    output = novacron_output(fleet, "release", "--from", "staging", "--namespace", "shop", "--json")
    assert [change["after"] for change in json.loads(output)["changes"]] == [f"{WEB}:1.5.0@{DIGEST}"]
    assert [path for path in before if path.read_bytes() != before[path]] == [fleet.root / PRODUCTION]
    assert read(fleet, PRODUCTION) == read(fleet, STAGING)


def test_promotion_without_a_namespace_covers_novacron_and_every_team(fleet):
    result = novacron(fleet, "release", "--from", "staging")
    production = read_fleet(fleet.root / "fleet")[0].regions[0]
    assert production.version == "3.8.0"
    assert production.team_images["search"]["indexer"] == "indexer:3.8.0"
    assert production.team_images["shop"]["web"] == f"{WEB}:1.5.0@{DIGEST}"
    assert "has no digest for indexer" in result.stderr


def test_promotion_keeps_the_repository_and_layout_drops_a_stale_digest_and_adds_entries(fleet):
    write(fleet, STAGING, f"web: {{image: '{WEB}:1.5.0'}}\nworker: {{image: 'worker:2@{DIGEST}'}}\n")
    write(fleet, PRODUCTION, f"# Mirrored.\r\nweb:\r\n  image: 'mirror/web:1.4.2@{OLD_DIGEST}'  # shop")
    novacron_output(fleet, "release", "--from", "staging", "--namespace", "shop")
    assert read(fleet, PRODUCTION) == (
        f"# Mirrored.\r\nweb:\r\n  image: 'mirror/web:1.5.0'  # shop\r\n"
        f"worker:\r\n  image: worker:2@{DIGEST}\r\n"
    )


def test_missing_file_is_created_only_for_a_named_namespace(fleet):
    (fleet.root / PRODUCTION).unlink()
    assert "pass --namespace shop" in novacron(fleet, "release", "--from", "staging").stderr
    novacron_output(fleet, "release", "--from", "staging", "--namespace", "shop", "--dry-run")
    assert not (fleet.root / PRODUCTION).exists()
    novacron_output(fleet, "release", "--from", "staging", "--namespace", "shop")
    assert read(fleet, PRODUCTION) == read(fleet, STAGING)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        (["--from", "staging", "--namespace", "shoop"], "available: search, shop"),
        (["3.8.0", "--namespace", "shop"], "pass it with --from"),
        (["--from", "staging"], "add these entries: web: "),
    ],
)
def test_refused_promotion_changes_nothing(fleet, arguments, message):
    write(fleet, PRODUCTION, "{other: {image: 'other:1'}}\n")
    before = {path: path.read_bytes() for path in fleet.root.rglob("*.yaml")}
    result = novacron(fleet, "release", *arguments)
    assert result.returncode != 0
    assert message in result.stderr
    assert {path: path.read_bytes() for path in before} == before


@pytest.mark.parametrize(
    ("current", "promoted", "is_older"),
    [
        ("3.7.0", "2.0.0", True),
        ("v1.10.0-alpine", "v1.9.3-alpine", True),
        ("2026.10.1", "2026.9.4", True),
        ("2.0.0", "2.0.0-rc.1", True),
        ("2.0.0-rc.1", "2.0.0", False),
        ("1.9.3", "1.10.0", False),
        ("17.2", "17", False),
        ("9a1c2e4", "1b2c3d4", False),
        ("9812345", "1234567", False),
    ],
)
def test_promotion_warns_only_about_an_older_version(fleet, current, promoted, is_older):
    write(fleet, STAGING, f"web: {{image: 'web:{promoted}'}}\n")
    write(fleet, PRODUCTION, f"web: {{image: 'web:{current}'}}\n")
    result = novacron(fleet, "release", "--from", "staging", "--namespace", "shop")
    assert (result.returncode, read(fleet, PRODUCTION)) == (0, read(fleet, STAGING))
    assert ("web.image moves to an older version" in result.stderr) is is_older


def test_release_of_an_older_novacron_warns_for_each_newer_environment(fleet):
    (warning,) = novacron(fleet, "release", "3.7.1").stderr.splitlines()
    assert "staging.yaml: version moves to an older version (3.8.0 -> 3.7.1)" in warning


def pinned(tag, pin, region="west"):
    return f"web:\n  image: {WEB}:{tag}\n  regions:\n    {region}:\n      image: {WEB}:{pin}\n"


def deployment(image):
    web = workload("web", f"containers: [{{name: web, image: '{image}'}}]")
    web["spec"]["selector"] = {"matchLabels": {"app": "web"}}
    return web


@pytest.fixture
def two_regions(fleet):
    """A fleet without the runtime, whose production has the regions east and west."""
    for name, regions in (("staging", "{name: test}"), ("production", "{name: east}, {name: west}")):
        write(fleet, f"fleet/{name}.yaml", f"environment: {name}\nruntime: false\nregions: [{regions}]\n")
        (fleet.root / f"fleet/images/search/{name}.yaml").unlink()
    write(
        fleet, "fleet/manifests/_all/shop.yaml", "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}"
    )
    write(fleet, "fleet/manifests/_all/web.yaml", yaml.dump(deployment(WEB)))
    write(fleet, ".gitignore", "/.novacron/\n")
    git(fleet.root, "init", "-qb", "main")
    return fleet


def test_promotion_leaves_a_pin_in_place_and_names_it(two_regions):
    write(two_regions, STAGING, pinned("1.6.0", "1.7.0", region="test"))
    write(two_regions, PRODUCTION, pinned("1.5.0", "1.5.1"))
    result = novacron(two_regions, "release", "--from", "staging")
    assert f"production.yaml:5: region west stays pinned to {WEB}:1.5.1" in result.stdout
    assert f"region test is pinned to {WEB}:1.7.0, and pins are not promoted" in result.stderr
    assert read(two_regions, PRODUCTION) == pinned("1.6.0", "1.5.1")
    east, west = (region.team_images["shop"] for region in read_fleet(two_regions.root / "fleet")[0].regions)
    assert (east[WEB], west[WEB], west["web"]) == (f"{WEB}:1.6.0", f"{WEB}:1.5.1", f"{WEB}:1.5.1")
    again = json.loads(novacron_output(two_regions, "release", "--from", "staging", "--json"))
    assert (again["changes"], [pin["region"] for pin in again["pins"]]) == ([], ["west"])


@pytest.mark.slow
def test_report_names_the_version_of_each_region(two_regions):
    write(two_regions, PRODUCTION, pinned("1.4.2", "1.4.2"))
    commit(two_regions)
    write(two_regions, PRODUCTION, pinned("1.4.2", "1.4.3"))
    (hotfix,) = verdicts(two_regions)
    assert hotfix["clusters"] == ["production/west"]
    assert hotfix["causes"] == [f"{PRODUCTION}:5:14: web.regions.west.image"]
    commit(two_regions)

    write(two_regions, PRODUCTION, pinned("1.5.0", "1.4.3"))
    assert "fleet/images" not in novacron_output(two_regions, "synth", "--all-warnings")
    report = novacron_output(two_regions, "diff")
    assert f"image {WEB}: 1.4.2 -> 1.5.0 in production/east\n" in report
    assert f"Deployment.apps shop/web keeps {WEB}:1.4.3 in production/west." in report
    assert "staging/test" not in report


@pytest.mark.slow
def test_synth_warns_about_a_discarded_tag_and_about_a_patched_image(two_regions):
    write(two_regions, "fleet/manifests/_all/web.yaml", yaml.dump(deployment(f"{WEB}:1.5.0")))
    containers = f"[{{name: web, image: '{WEB}:1.4.3'}}]"
    patch = f"{{Deployment/shop/web: {{spec: {{template: {{spec: {{containers: {containers}}}}}}}}}}}"
    two_regions.change("fleet/production.yaml", "{name: west}", f"{{name: west, patches: {patch}}}")
    lines = novacron_output(two_regions, "synth").splitlines()
    discarded, patched = (line for line in lines if "fleet/images" in line)
    assert f"production.yaml:2:10: web.image: this overrides {WEB}:1.5.0 in " in discarded
    assert "fleet/manifests/_all/web.yaml:1)" in discarded
    assert f"shop/web runs {WEB}:1.4.3 in production/west" in patched


def verdicts(repository):
    novacron_output(repository, "synth")
    return json.loads(novacron_output(repository, "diff", "--json"))["verdicts"]


@pytest.mark.slow
def test_diff_names_the_entry_and_notes_an_image_that_skips_staging(fleet):
    web = deployment(WEB)
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}
    write(fleet, "fleet/manifests/_all/web.yaml", yaml.dump_all([namespace, web]))
    write(fleet, ".gitignore", "/.novacron/\n")
    git(fleet.root, "init", "-qb", "main")
    warnings = novacron_output(fleet, "synth")
    assert "no container in namespace search uses this entry" in warnings
    assert "no container in namespace shop" not in warnings
    commit(fleet)

    novacron_output(fleet, "release", "--from", "staging", "--namespace", "shop")
    (promoted,) = verdicts(fleet)
    assert (promoted["clusters"], promoted["risks"]) == (["production/production-1"], [])
    assert promoted["changes"][0]["new"] == f"{WEB}:1.5.0@{DIGEST}"
    assert promoted["causes"] == [f"{PRODUCTION}:2:10: web.image"]

    write(fleet, PRODUCTION, f"web:\n  image: {WEB}:1.6.0\n")
    (untried,) = verdicts(fleet)
    assert [risk["rule"] for risk in untried["risks"]] == ["image-not-promoted"]
    assert "If a Helm chart or your own code sets the image" in untried["risks"][0]["fix"]
