from pathlib import Path

from charts_py.fleet.problem import headline
from charts_py.output.writer import plan_writes
from charts_py.review.fleet.planned_writes import change_warnings

ROOT = Path(__file__).parents[3]
UNIT = "generated/production/us-east-1"


def test_synth_warns_about_deleted_data_but_not_about_a_removed_region():
    files = {
        file.relative_to(ROOT / UNIT).as_posix(): file.read_bytes() for file in (ROOT / UNIT).rglob("*.yaml")
    }
    remaining = {path: content for path, content in files.items() if "/Namespace_" not in path}
    assert any(
        "volumes are deleted" in headline(line)
        for line in change_warnings(ROOT, [plan_writes(ROOT, UNIT, remaining)])
    )
    assert not any(
        "deleted" in headline(line) for line in change_warnings(ROOT, [plan_writes(ROOT, UNIT, {})])
    )


def test_synth_warns_about_the_unchanged_volumes_of_a_region_that_moves_to_another_cluster():
    def files_of(directory):
        paths = (path for path in (ROOT / directory).rglob("*") if path.suffix in (".yaml", ".jsonnet"))
        return {path.relative_to(ROOT / directory).as_posix(): path.read_bytes() for path in paths}

    argocd = files_of("argocd")
    for path, content in argocd.items():
        argocd[path] = content.replace(b'"name": "staging"', b'"name": "replacement"')
    region = "generated/staging/us-east-1"
    plans = [plan_writes(ROOT, region, files_of(region)), plan_writes(ROOT, "argocd", argocd)]
    assert any("novacron-consensus" in headline(line) for line in change_warnings(ROOT, plans))


def test_removed_namespace_lists_only_the_objects_that_stay_in_git():
    def warnings(*kept):
        files = {file.relative_to(ROOT / UNIT).as_posix(): file.read_bytes() for file in kept}
        lines = change_warnings(ROOT, [plan_writes(ROOT, UNIT, files)])
        return [headline(line) for line in lines if "still in Git" in line.problem]

    role = next((ROOT / UNIT / "core").rglob("ClusterRole.*"))
    service = next((ROOT / UNIT / "core").rglob("Service_novacron_novacron-consensus-headless.yaml"))

    assert warnings(role) == []
    (warning,) = warnings(role, service)
    assert "deleted with it: Service novacron/novacron-consensus-headless;" in warning
