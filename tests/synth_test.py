import json
import os
import re
import signal

import pytest

from charts_py.tree.run_lock import run_lock
from tests.in_process_cli import ended, novacron
from tests.repository import ROOT, Repository, differing


@pytest.fixture
def repository(tmp_path):
    return Repository.copy(tmp_path)


def test_what_is_committed_is_what_the_fleet_says_in_any_environment(repository, tmp_path_factory):
    old = os.umask(0o077)
    try:
        empty = Repository.copy(tmp_path_factory.mktemp("empty"), published=False)
        done = empty.novacron("synth", PYTHONHASHSEED="77", TZ="Asia/Tokyo", LC_ALL="C", LANG="C")
    finally:
        os.umask(old)

    assert done.returncode == 0, done.stdout + done.stderr
    assert differing(repository.published(), empty.published()) == set(), "run: make synth"
    assert {file.stat().st_mode & 0o777 for file in (empty.root / "generated").rglob("*.yaml")} == {0o644}


def test_a_folder_without_a_fleet_is_refused_and_left_as_it_is(tmp_path):
    done = novacron(Repository(root=tmp_path), "synth")

    assert done.returncode == 2
    assert "has no fleet/ directory" in done.stderr
    assert list(tmp_path.iterdir()) == []


HPA = "HorizontalPodAutoscaler.autoscaling novacron/novacron-api-hpa"


@pytest.mark.slow
@pytest.mark.parametrize(
    ("new", "code", "told"),
    [
        (
            "minReplicas: 2",
            1,
            [
                f"hpa-bounds-of-house: {HPA} at spec.minReplicas (staging/us-east-1)",
                "fleet/staging.yaml:18:20: regions[0].api.minReplicas",
                "Validation failed with 1 finding. No manifests were written.",
            ],
        ),
        ("minReplcas: 3", 2, ["fleet/staging.yaml:18:7: regions[0].api", "did you mean minReplicas?"]),
    ],
)
def test_a_mistake_is_told_with_its_place_and_holds_up_no_other_environment(repository, new, code, told):
    before = repository.published()
    repository.change("fleet/staging.yaml", "minReplicas: 3", new)
    repository.change("fleet/production.yaml", "minReplicas: 20", "minReplicas: 21")
    done = novacron(repository, "synth")
    assert done.returncode == code
    assert [each for each in told if each not in done.stdout + done.stderr] == []
    assert repository.published() == before
    assert told[0] in ended(repository, "synth", "--environment", "production", code=code)
    changed = differing(before, repository.published())
    assert changed
    assert all(path.startswith("generated/production/") for path in changed)


def test_an_environment_that_is_not_there_is_told(repository):
    done = novacron(repository, "synth", "--environment", "prod")

    assert done.returncode == 2, done.stdout
    assert "unknown environment; available: example, production, staging" in done.stderr


@pytest.mark.slow
def test_a_change_of_one_environment_takes_argo_cd_along_unless_others_wait(repository):
    one = "\n  - name: sa-east-1\n    api: {host: api.sa.example, minReplicas: 3}\n"
    with (repository.root / "fleet/production.yaml").open("a") as fleet:
        fleet.write(one)
    repository.change("fleet/staging.yaml", "minReplicas: 3", "minReplicas: 4")
    assert "argocd/ was not updated" in ended(repository, "synth", "--environment", "production")
    assert (repository.root / "generated/production/sa-east-1").is_dir()
    assert "argocd/ was not updated" not in ended(repository, "synth")


@pytest.mark.slow
def test_regions_that_cannot_trust_each_other_are_warned_of(repository):
    alone = "certificates: self-signed"
    second = "    network: {dwcpEndpoint: 'dwcp.local.example:8888'}\n  - name: second"
    repository.change("fleet/example.yaml", alone, f"{alone}\n{second}")
    repository.change("fleet/example.yaml", "acp: {nodes: 1}", "acp: {nodes: 3}")
    place = r"warning: fleet/example\.yaml:\d+:21: regions\[0\]\.security\.certificates"
    assert re.search(place, ended(repository, "synth"))


@pytest.mark.slow
def test_what_people_do_to_manifests_is_undone_and_their_own_files_stay(repository):
    before = repository.published()
    published = repository.root / "generated/staging/us-east-1/core"
    for name in ("StatefulSet.apps_novacron_novacron-consensus", "MutatingAdmissionPolicy.*-volumes"):
        (file,) = (published / "consensus").glob(f"{name}.yaml")
        text = file.read_text()
        file.write_text(f"<<<<<<< HEAD\n{text}=======\n{text}>>>>>>> work\n")
    foreign = published / "api/notes.txt"
    foreign.write_text("mine")
    told = json.loads(ended(repository, "synth", "--json"))

    assert told["foreign"] == ["generated/staging/us-east-1/core/api/notes.txt"]
    assert foreign.read_text() == "mine"
    foreign.unlink()
    assert repository.published() == before


@pytest.mark.slow
def test_a_change_that_clusters_refuse_is_published_with_a_warning(repository):
    repository.change("fleet/staging.yaml", "provider: aws", "provider: gcp")
    refused = "warning: StorageClass.storage.k8s.io novacron-consensus: refused by the API server"
    assert refused in ended(repository, "synth")


@pytest.mark.slow
def test_a_waiver_of_nothing_is_a_finding(repository):
    waiver = f"{{rule: hpa-bounds-invalid, object: {HPA}, reason: load test, expires: 2999-12-31}}"
    with (repository.root / "fleet/staging.yaml").open("a") as fleet:
        fleet.write(f"\nwaivers:\n  - {waiver}\n")
    told = ended(repository, "synth", code=1)

    assert "waiver-unused" in told
    last_line = len((repository.root / "fleet/staging.yaml").read_text().splitlines())
    assert f"fleet/staging.yaml:{last_line}:5: waivers[0]" in told


@pytest.mark.slow
def test_check_lists_every_difference_and_writes_nothing(repository):
    edited = "generated/example/local/core/api/Service_novacron_novacron-api.yaml"
    removed = "generated/example/local/core/namespaces/Namespace_novacron.yaml"
    repository.change(edited, "port: 80", "port: 81")
    (repository.root / removed).unlink()
    before = repository.published()
    told = ended(repository, "synth", "--check", code=1)

    assert f"changed: {edited}" in told
    assert f"missing: {removed}" in told
    assert repository.published() == before


@pytest.mark.slow
def test_a_run_waits_for_another_one_and_says_how_to_go_on_when_interrupted(repository):
    with run_lock(repository.root / ".novacron/lock", say=print):
        run = repository.started("synth")
        assert run.stderr is not None
        assert "waiting for another novacron run" in run.stderr.readline()
    assert run.stderr.readline().startswith("build and validate")
    run.send_signal(signal.SIGINT)
    _, err = run.communicate()

    assert run.returncode == 130
    assert "run the command again" in err
    assert "Traceback" not in err


PROGRAM = "rollouts/production/core/applications.jsonnet"


def test_the_program_of_a_rollout_is_published_like_every_other_file():
    lines = (ROOT / "argocd" / PROGRAM).read_text().splitlines()
    assert lines[0].startswith("// Made by novacron from fleet/. Do not edit")
    assert PROGRAM in (ROOT / "argocd" / ".novacron-index").read_text()
