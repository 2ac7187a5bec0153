"""The steps of the guide that replaces Velero's public password, for a local S3 server."""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path
from urllib.parse import urlsplit

import yaml

from charts_py.contract import names
from tests.docs.doc_examples import examples
from tests.harness.kubectl import Kubectl
from tests.platform import guides

GENERATE, STOP, _VARIABLES, COPY, DELETE, SWITCH = examples(names.BACKUP_PASSWORD_GUIDE, "")


def name_bucket(bucket: str, endpoint: str) -> str:
    """Return the commands of step 2, and those that point Kopia and rclone to the server."""
    remote = {"TYPE": "s3", "PROVIDER": "Other", "ENDPOINT": endpoint, "ENV_AUTH": "true"}
    lines = [
        _VARIABLES.replace("example-us", bucket),
        f'STORAGE="$STORAGE --endpoint {urlsplit(endpoint).netloc} --disable-tls"',
        "export AWS_CA_BUNDLE=",
        *(f"export RCLONE_CONFIG_S3_{key}={value}" for key, value in remote.items()),
    ]
    return "\n".join(lines)


def add_old_locations(kubectl: Kubectl, manifests: Path, buckets: Iterable[str]) -> None:
    """Write the files of step 6 to the region's new directory `manifests`."""
    own = kubectl.get("backupstoragelocation", names.BACKUP_LOCATION, "-n", names.VELERO_NAMESPACE)
    manifests.mkdir(parents=True)
    for bucket in buckets:
        text = guides.snippet("backup-password", "yaml", "ReadOnly").replace("example-us", bucket)
        location = yaml.safe_load(text)
        location["spec"] |= {key: own["spec"][key] for key in ("provider", "config")}
        (manifests / f"{bucket}.yaml").write_text(yaml.safe_dump(location))
