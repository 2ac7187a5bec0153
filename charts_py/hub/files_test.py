import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.hub.files import read_hub_files
from tests.in_process_cli import novacron_output
from tests.repository import Repository

FLEET = """\
environment: lab
version: 3.7.0
argocd: {mode: per-cluster, repoURL: "https://git.example.com/fleet.git", namespace: gitops, version: "3.3"}
regions: [{name: west}, {name: east}]
"""


@pytest.mark.slow
def test_region_with_its_own_argo_cd_gets_only_its_own_applications(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(FLEET)
    with pytest.raises(UserError, match="novacron synth"):
        read_hub_files(tmp_path)
    novacron_output(Repository(root=tmp_path), "synth")
    with pytest.raises(UserError, match="one of: lab/east, lab/west"):
        read_hub_files(tmp_path)

    files = read_hub_files(tmp_path, "west")

    assert (files.namespace, files.required_version) == ("gitops", (3, 3))
    assert {each["metadata"]["name"].removeprefix("novacron-") for each in files.applications} == {
        *("core", "dwcp", "lab-west-core", "lab-west-dwcp")
    }


@pytest.mark.slow
def test_hand_written_kustomization_is_skipped_but_a_damaged_generated_file_is_an_error(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "fleet/lab.yaml").write_text(FLEET.replace("per-cluster", "hub"))
    novacron_output(Repository(root=tmp_path), "synth")
    (tmp_path / "argocd/kustomization.yaml").write_text("resources: [shop.yaml]\n")
    assert set(read_hub_files(tmp_path).roots) == {"core", "dwcp"}

    with (tmp_path / "argocd/novacron-core.yaml").open("a") as file:
        file.write("<<<<<<< HEAD\n")
    with pytest.raises(UserError, match="cannot be parsed"):
        read_hub_files(tmp_path)
