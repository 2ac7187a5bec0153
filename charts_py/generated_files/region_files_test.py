import json

import pytest

from charts_py.contract.program.user_error import UserError
from charts_py.generated_files.region_files import read_region_kinds, read_region_manifests

JOB = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "a", "namespace": "shop"}}
FILES = {
    "app/shop/Job.batch_shop_a.yaml": json.dumps(JOB),
    "app/shop/ConfigMap_shop_a.yaml": "<<<<<<< HEAD\n",
    "federation/api/Job.batch_shop_b.yaml": json.dumps(JOB),
}


def test_reading_by_kind_parses_no_other_file_and_skips_the_federation(tmp_path):
    for path, text in FILES.items():
        file = tmp_path / "generated/lab/east" / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)

    assert read_region_kinds(tmp_path, "lab/east", ["Job.batch"]) == [JOB]
    with pytest.raises(UserError, match=r"ConfigMap_shop_a\.yaml: not a valid manifest"):
        read_region_kinds(tmp_path, "lab/east", ["ConfigMap"])


def test_missing_region_is_an_error_only_if_all_manifests_are_needed(tmp_path):
    assert read_region_kinds(tmp_path, "lab/east", ["Job.batch"]) == []
    with pytest.raises(UserError, match="contains no manifests"):
        read_region_manifests(tmp_path, "lab/east")
