from pathlib import Path

from charts_py.synth.synthesis import warnings
from charts_py.tree.writer import plan

ROOT = Path(__file__).parents[2]
UNIT = "generated/production/us-east-1"


def test_a_run_warns_of_data_that_is_deleted_and_not_of_a_region_that_stays_in_its_cluster():
    files = {
        file.relative_to(ROOT / UNIT).as_posix(): file.read_bytes() for file in (ROOT / UNIT).rglob("*.yaml")
    }
    kept = {path: content for path, content in files.items() if "/Namespace_" not in path}
    assert any("volumes are deleted" in line for line in warnings(ROOT, [plan(ROOT, UNIT, kept)]))
    assert warnings(ROOT, [plan(ROOT, UNIT, {})]) == []
