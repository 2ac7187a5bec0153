"""The scenario `binding` of `make e2e-recovery` tests the policy with a real API server and Velero."""

import re
import uuid

import pytest

from charts_py.resources.backup.temporary_claims import TEMPORARY_NAME


@pytest.mark.parametrize(
    "name",
    [
        "novacron-hourly-backup-20260101000000-x7k2p",
        "a" * 58 + "x7k2p",
        f"novacron-files-{uuid.UUID(int=1)}-cache",
    ],
)
def test_claims_of_uploads_and_downloads_are_temporary(name):
    assert re.search(TEMPORARY_NAME, name)


@pytest.mark.parametrize("name", ["minio", "export-minio", "export-minio-0", "minio-pv-claim", "minio-cache"])
def test_ordinary_claims_are_not_temporary(name):
    assert not re.search(TEMPORARY_NAME, name)
