import pytest

from charts_py.fleet.override_edits import plan_override_edit
from charts_py.fleet.problem import FleetError
from charts_py.fleet.read import read_for_environment, read_sources

A, B = "a" * 40, "1" * 40
SHOP = "app/shop/lab.yaml"
FLEET = f"""\
environment: lab
runtime: false
argocd:
  mode: hub
  repoURL: https://git.example.com/fleet.git
  layers: {{app/shop: {{namespaces: [shop], overrides: {{north: {A}}}}}}}
regions: [{{name: east}}, {{name: west}}, {{name: north}}]
"""


def write(root, path, text):
    file = root / "fleet/overrides" / path
    file.parent.mkdir(parents=True)
    file.write_text(text)
    (root / "fleet/lab.yaml").write_text(FLEET)
    (root / "fleet/other.yaml").write_text("environment: other\nruntime: false\nregions: [{name: a}]\n")
    return file


@pytest.mark.parametrize("entry", [f"east: {A}\n", f"east: '{A}'", f"{{east: {A}}}\n", f"east: {A} # x\r\n"])
def test_edits_keep_comments_and_other_settings(tmp_path, entry):
    file = write(tmp_path, SHOP, f"# Incident 7\n{entry}")

    def edit(**commits):
        planned = plan_override_edit(tmp_path, read_sources(tmp_path / "fleet")[0], "app/shop", commits)
        planned.write()
        layers = read_sources(tmp_path / "fleet")[0].environment.argocd.layers
        assert layers == planned.environment.argocd.layers
        assert layers["app/shop"].namespaces == ("shop",)
        return layers["app/shop"].overrides

    assert edit(west=B) == {"east": A, "west": B, "north": A}
    assert edit(east=None, north=B) == {"west": B, "north": B}
    assert file.read_text().startswith("# Incident 7\n")
    assert edit(west=None, north=None) == {}
    assert not file.exists()


@pytest.mark.parametrize(
    ("path", "text", "message"),
    [
        (SHOP, f"south: {A}", ":1:8: south: unknown region"),
        (SHOP, "east: main", "full commit hash"),
        (SHOP, "east:", "full commit hash"),
        (SHOP, f"east: [{A}]", "full commit hash"),
        (SHOP, f"north: {A}", "also has this override"),
        (SHOP, "# Nothing.\n", "lists no override"),
        (SHOP, f"east:\u00a0{A}", "no-break space"),
        (SHOP, "- east", "REGION: COMMIT"),
        ("add-ons/lab.yaml", f"east: {A}", "chart version"),
        ("core/other.yaml", f"a: {A}", "needs Argo CD"),
        ("core/lab.yml", f"east: {A}", "did you mean lab.yaml"),
        ("lab.yaml", f"east: {A}", "would be ignored"),
    ],
)
def test_invalid_file_is_reported(tmp_path, path, text, message):
    file = write(tmp_path, path, text)
    with pytest.raises(FleetError, match=message) as error:
        read_sources(tmp_path / "fleet")
    assert [problem.location.file for problem in error.value.problems] == [str(file)]


def test_invalid_file_blocks_only_its_environment(tmp_path):
    write(tmp_path, SHOP, "east: main")
    assert read_for_environment(tmp_path / "fleet", "other")[1]
    with pytest.raises(FleetError):
        read_for_environment(tmp_path / "fleet", "lab")
