"""Package the generated manifests as a Helm chart.

The chart contains each region's files, with an annotation on the objects that `helm uninstall` must keep. Its
only template prints the files of the region that the values select, so Helm never interprets braces in them.
CRDs are in `crds/`, because Helm must install them before any custom resource.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import json
from collections.abc import Iterable, Mapping
from typing import Final

from charts_py.contract import labels, names
from charts_py.contract.program.user_error import UserError
from charts_py.contract.program.wording import format_size
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value
from charts_py.output.canonical import format_string, to_yaml

CRD_FILE_PREFIX: Final = "CustomResourceDefinition."

CHART_FILE: Final = "Chart.yaml"

_KEEP_ON_UNINSTALL_KINDS: Final = frozenset(
    {
        *("Namespace", "PersistentVolumeClaim", "PersistentVolume"),
        # These own their PVCs, so deleting them deletes the data.
        *("Cluster.postgresql.cnpg.io", "VirtualMachine.kubevirt.io", "DataVolume.cdi.kubevirt.io"),
        # Without its archive, a PostgreSQL that keeps running would fill its volumes with WAL.
        "ObjectStore.barmancloud.cnpg.io",
    }
)
"""Kinds that Helm must not delete, in the form that starts a generated file's name."""

_TEMPLATE: Final = """\
{{- $ignored := omit .Values "environment" "region" -}}
{{- if .Template.BasePath | contains "/charts/" -}}
{{- /* A parent chart passes its globals, and may use a condition. */ -}}
{{- $ignored = omit $ignored "global" "enabled" -}}
{{- end -}}
{{- if $ignored -}}
{{- $names := keys $ignored | sortAlpha | join ", " -}}
{{- $advice := "Change other settings in the fleet file, then run novacron synth and package again" -}}
{{- fail (printf "unsupported values: %s. Only environment and region can be set. %s" $names $advice) -}}
{{- end -}}
{{- $region := printf "%v/%v" .Values.environment .Values.region -}}
{{- $files := .Files.Glob (printf "regions/%s/**.yaml" $region) -}}
{{- if not $files -}}
{{- fail (printf "unknown region %s; set the values environment and region to one of: KNOWN" $region) -}}
{{- end -}}
{{- range $path, $_ := $files }}
---
{{ $.Files.Get $path }}
{{- end }}
"""


_MAX_SECRET_BYTES: Final = 2**20
"""The Kubernetes size limit for a Secret. Helm stores each release, with the whole chart, in one Secret."""
_RESERVED_BYTES: Final = 16 * 2**10
"""Space for the values and the description that users add to a release."""


def build_chart(regions: Mapping[str, Mapping[str, bytes]], version: str) -> dict[str, bytes]:
    """Return the files of a Helm chart by their paths.

    Args:
        regions: The generated files by `ENVIRONMENT/REGION` and path, in the order of the fleet files.
        version: The chart version and app version.

    Raises:
        UserError: A region is in a federation, the regions' CRDs differ (Helm installs only one set), or the
            chart is too large for Helm's release Secret.
    """
    files: dict[str, bytes] = {}
    crds: dict[str, tuple[str, bytes]] = {}
    for region, region_files in regions.items():
        if in_federation(region_files):
            raise UserError(
                f"cannot package {region}: it is in a federation, so Karmada deploys its API. Set "
                f"`federation: null` for the region in the fleet file, or apply generated/{region} directly"
            )
        for path, content in region_files.items():
            name = path.rpartition("/")[2]
            if not name.startswith(CRD_FILE_PREFIX):
                files[f"regions/{region}/{path}"] = _with_keep_policy(name, content)
                continue
            crd = _without_header(_without_argocd_ownership(name, content))
            first, first_crd = crds.setdefault(name, (region, crd))
            if first_crd != crd:
                raise UserError(
                    f"{name} differs between {first} and {region}, but a chart has one set of CRDs. "
                    f"Package the regions separately: novacron package helm {region}"
                )
    files |= {f"crds/{name}": content for name, (_, content) in crds.items()}
    first_regions = {region.partition("/")[0]: region.partition("/")[2] for region in reversed(list(regions))}
    files |= {
        f"values-{environment}.yaml": _values(environment, region)
        for environment, region in first_regions.items()
    }
    region_list = ", ".join(regions)
    metadata = {
        "apiVersion": "v2",
        "name": names.PRODUCT,
        "description": "Generated manifests of NovaCron regions",
        "version": version,
        "appVersion": version,
    }
    chart_files = {
        **files,
        CHART_FILE: "".join(f"{key}: {json.dumps(value)}\n" for key, value in metadata.items()).encode(),
        "values.yaml": _values(*next(iter(regions)).split("/")),
        "templates/region.yaml": _TEMPLATE.replace("KNOWN", region_list).encode(),
    }
    size = _release_secret_bytes(
        chart_files, max((b"".join(each.values()) for each in regions.values()), key=len)
    )
    if size > _MAX_SECRET_BYTES - _RESERVED_BYTES:
        # Subtract one, because the rest of what Helm stores is about as large as one region.
        limit = max(1, (_MAX_SECRET_BYTES - _RESERVED_BYTES) * len(regions) // size - 1)
        raise UserError(
            f"a chart with {len(regions)} regions cannot be installed: Helm's release Secret would be "
            f"{format_size(size)}, and Kubernetes allows 1 MiB. Package at most {limit} regions "
            "per chart: "
            f"novacron package helm {' '.join(list(regions)[:2])}"
        )
    return {**chart_files, CHART_FILE: chart_files[CHART_FILE] + _checksum_line(chart_files)}


def is_unmodified(files: Mapping[str, bytes]) -> bool:
    """Return whether `files` are the exact output of `build_chart`, and so can be replaced safely."""
    lines = files.get(CHART_FILE, b"").splitlines(keepends=True)
    return bool(lines) and lines[-1] == _checksum_line({**files, CHART_FILE: b"".join(lines[:-1])})


def _checksum_line(files: Mapping[str, bytes]) -> bytes:
    listing = json.dumps({path: hashlib.sha256(files[path]).hexdigest() for path in sorted(files)})
    return f"# Checksum for novacron package helm: {hashlib.sha256(listing.encode()).hexdigest()}\n".encode()


def _with_keep_policy(name: str, content: bytes) -> bytes:
    """Return the file's content, annotated so that Helm keeps the object if deleting it would delete data."""
    if name.partition("_")[0] not in _KEEP_ON_UNINSTALL_KINDS:
        return content
    try:
        manifest = load_value(content)
        annotations = manifest["metadata"].setdefault("annotations", {})
        annotations.setdefault("helm.sh/resource-policy", "keep")
    except YamlError, AttributeError, KeyError, TypeError:
        raise _invalid_file(name) from None
    return to_yaml(manifest, "Helm keeps this object on uninstall, because deleting it would delete data.")


def _invalid_file(name: str) -> UserError:
    return UserError(f"generated file {name} is not a valid manifest; run `novacron synth`")


def in_federation(region_files: Iterable[str]) -> bool:
    """Return whether Karmada deploys the API of the region with these files, which rules out Helm."""
    return any(path.startswith(f"{names.FEDERATION}/") for path in region_files)


def _release_secret_bytes(files: Mapping[str, bytes], rendered: bytes) -> int:
    """Estimate the size of the release Secret, which Helm stores as base64-encoded, gzipped JSON."""
    encoded = [{"name": path, "data": base64.b64encode(content).decode()} for path, content in files.items()]
    release = json.dumps({"chart": {"files": encoded}, "manifest": rendered.decode()}).encode()
    return len(base64.b64encode(gzip.compress(release)))


def _without_argocd_ownership(name: str, content: bytes) -> bytes:
    """Return a CRD without the annotations for Argo CD's pruning, which differ between regions."""
    keys = (labels.SYNC_OPTIONS, labels.TRACKING_ID)
    if not any(key.encode() in content for key in keys):
        return content
    try:
        manifest = load_value(content)
        annotations = manifest["metadata"].get("annotations", {})
        for key in keys:
            annotations.pop(key, None)
    except YamlError, AttributeError, KeyError, TypeError:
        raise _invalid_file(name) from None
    if not annotations:
        manifest["metadata"].pop("annotations", None)
    return to_yaml(manifest, "A CRD.")


def _without_header(content: bytes) -> bytes:
    """Remove the header comment, which names the region's fleet file and so differs between regions."""
    comment, _, rest = content.partition(b"\n")
    return rest if comment.startswith(b"#") else content


def _values(environment: str, region: str) -> bytes:
    return f"environment: {format_string(environment)}\nregion: {format_string(region)}\n".encode()
