"""Test `novacron synth` end to end, in a copy of this repository's fleet."""

import json
import os
import re
import signal

import pytest

from charts_py.output.run_lock import run_lock
from tests.in_process_cli import novacron, novacron_output
from tests.repository import ROOT, Repository, changed_paths


@pytest.fixture
def repository(tmp_path):
    return Repository.copy(tmp_path)


@pytest.mark.slow
def test_committed_manifests_are_reproduced_under_any_locale_umask_and_hash_seed(
    repository, tmp_path_factory
):
    old = os.umask(0o077)
    try:
        empty = Repository.copy(tmp_path_factory.mktemp("empty"), with_generated=False)
        result = empty.novacron("synth", PYTHONHASHSEED="77", TZ="Asia/Tokyo", LC_ALL="C", LANG="C")
    finally:
        os.umask(old)

    assert result.returncode == 0, result.stdout + result.stderr
    assert changed_paths(repository.generated_files(), empty.generated_files()) == set(), "run: make synth"
    assert {file.stat().st_mode & 0o777 for file in (empty.root / "generated").rglob("*.yaml")} == {0o644}


def test_directory_without_a_fleet_is_refused_and_left_unchanged(tmp_path):
    result = novacron(Repository(root=tmp_path), "synth")

    assert result.returncode == 2
    assert "has no fleet/ directory" in result.stderr
    assert list(tmp_path.iterdir()) == []


def test_synth_in_a_subdirectory_names_the_root_of_the_repository(tmp_path):
    (tmp_path / "fleet").mkdir()
    (tmp_path / "cdk8s.yaml").touch()

    result = novacron(Repository(root=tmp_path / "fleet"), "synth")

    assert result.returncode == 2
    assert f"Run this command in {tmp_path}, or" in result.stderr


HPA = "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "code", "messages"),
    [
        (
            "minReplicas: 2",
            1,
            [
                f"api-replicas-out-of-range: {HPA} at spec.minReplicas (staging/us-east-1)",
                "fleet/staging.yaml:16:20: regions[0].api.minReplicas",
                "Validation failed with 1 finding. No manifests were written.",
            ],
        ),
        ("minReplcas: 3", 2, ["fleet/staging.yaml:16:7: regions[0].api", "did you mean minReplicas?"]),
    ],
)
def test_fleet_error_names_its_line_and_does_not_block_a_chosen_environment(repository, new, code, messages):
    before = repository.generated_files()
    repository.change("fleet/staging.yaml", "minReplicas: 3", new)
    repository.change("fleet/production.yaml", "minReplicas: 20", "minReplicas: 21")
    result = novacron(repository, "synth")
    assert result.returncode == code
    assert [each for each in messages if each not in result.stdout + result.stderr] == []
    assert repository.generated_files() == before
    assert messages[0] in novacron_output(repository, "synth", "--environment", "production", code=code)
    changed = changed_paths(before, repository.generated_files())
    assert changed
    assert all(path.startswith("generated/production/") for path in changed)


def test_unknown_environment_is_reported_with_the_available_ones(repository):
    result = novacron(repository, "synth", "--environment", "prod")

    assert result.returncode == 2, result.stdout
    assert "unknown environment; available: example, production, staging" in result.stderr


@pytest.mark.slow
def test_synth_of_one_environment_skips_argocd_while_others_are_out_of_date(repository):
    new_region = "\n  - name: sa-east-1\n    api: {host: api.sa.example, minReplicas: 3}\n"
    with (repository.root / "fleet/production.yaml").open("a") as fleet:
        fleet.write(new_region)
    repository.change("fleet/staging.yaml", "minReplicas: 3", "minReplicas: 4")
    assert "argocd/ was not updated" in novacron_output(repository, "synth", "--environment", "production")
    assert (repository.root / "generated/production/sa-east-1").is_dir()
    assert "argocd/ was not updated" not in novacron_output(repository, "synth")


@pytest.mark.slow
def test_peer_regions_with_self_signed_certificates_cause_a_warning(repository):
    self_signed = "certificates: self-signed"
    second = "    network: {dwcpEndpoint: 'dwcp.local.example:8888'}\n  - name: second"
    repository.change("fleet/example.yaml", self_signed, f"{self_signed}\n{second}")
    repository.change("fleet/example.yaml", "acp: {nodes: 1}", "acp: {nodes: 3}")
    warning = r"warning: fleet/example\.yaml:\d+:21: regions\[0\]\.security\.certificates"
    assert re.search(warning, novacron_output(repository, "synth"))


@pytest.mark.slow
def test_synth_overwrites_edited_manifests_and_keeps_foreign_files(repository):
    before = repository.generated_files()
    core_dir = repository.root / "generated/staging/us-east-1/core"
    for name in ("StatefulSet.apps_novacron_novacron-consensus", "MutatingAdmissionPolicy.*-volumes"):
        (file,) = (core_dir / "consensus").glob(f"{name}.yaml")
        text = file.read_text()
        file.write_text(f"<<<<<<< HEAD\n{text}=======\n{text}>>>>>>> work\n")
    foreign = core_dir / "api/notes.txt"
    foreign.write_text("mine")
    outcome = json.loads(novacron_output(repository, "synth", "--json"))

    assert outcome["foreign"] == ["generated/staging/us-east-1/core/api/notes.txt"]
    assert foreign.read_text() == "mine"
    foreign.unlink()
    assert repository.generated_files() == before


@pytest.mark.slow
def test_change_of_an_immutable_field_is_written_with_a_warning(repository):
    repository.change("fleet/staging.yaml", "provider: aws", "provider: gcp")
    refused = "warning: StorageClass.storage.k8s.io novacron-consensus: refused by the API server"
    assert refused in novacron_output(repository, "synth")


@pytest.mark.slow
def test_unused_waiver_is_a_finding(repository):
    waiver = f"{{rule: hpa-on-consensus, object: {HPA}, reason: load test, expires: 2999-12-31}}"
    with (repository.root / "fleet/staging.yaml").open("a") as fleet:
        fleet.write(f"\nwaivers:\n  - {waiver}\n")
    output = novacron_output(repository, "synth", code=1)

    assert "waiver-unused" in output
    last_line = len((repository.root / "fleet/staging.yaml").read_text().splitlines())
    assert f"fleet/staging.yaml:{last_line}:5: waivers[0]" in output


@pytest.mark.slow
def test_check_lists_every_difference_and_writes_nothing(repository):
    edited = "generated/example/local/core/api/Service_novacron_novacron-api.yaml"
    removed = "generated/example/local/core/namespaces/Namespace_novacron.yaml"
    repository.change(edited, "port: 80", "port: 81")
    (repository.root / removed).unlink()
    before = repository.generated_files()
    output = novacron_output(repository, "synth", "--check", code=1)

    assert f"changed: {edited}" in output
    assert f"missing: {removed}" in output
    assert repository.generated_files() == before


@pytest.mark.slow
def test_synth_waits_for_the_lock_and_explains_how_to_resume_after_sigint(repository):
    with run_lock(repository.root / ".novacron/lock", report=print):
        run = repository.start_novacron("synth")
        assert run.stderr is not None
        assert "waiting for another novacron run" in run.stderr.readline()
    assert run.stderr.readline().startswith("build and validate")
    run.send_signal(signal.SIGINT)
    _, err = run.communicate()

    assert run.returncode == 130
    assert "run the command again" in err
    assert "Traceback" not in err


PROGRAM = "rollouts/production/core/applications.jsonnet"


def test_rollout_jsonnet_has_the_generated_header_with_its_path():
    lines = (ROOT / "argocd" / PROGRAM).read_text().splitlines()
    assert lines[0].startswith("// Made by novacron from fleet/. Do not edit")
    assert lines[0].endswith(f"argocd/{PROGRAM}")
