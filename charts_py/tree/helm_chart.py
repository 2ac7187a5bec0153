"""The published manifests as a Helm chart, for people who install by Helm.

The chart holds each region's files, with an annotation on the objects that `helm uninstall` must keep. Its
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

import yaml

from charts_py.contract import names
from charts_py.contract.program.user_error import UserError
from charts_py.tree.canonical import to_yaml

CRD_FILE_PREFIX: Final = "CustomResourceDefinition."
"""Begins the names of their files."""

CHART_FILE: Final = "Chart.yaml"

_KEEP_ON_UNINSTALL_KINDS: Final = frozenset(
    {
        *("Namespace", "PersistentVolumeClaim", "PersistentVolume"),
        # These own their claims, so deleting them deletes the data.
        *("Cluster.postgresql.cnpg.io", "VirtualMachine.kubevirt.io", "DataVolume.cdi.kubevirt.io"),
        # Without its archive, a PostgreSQL that keeps running would fill its volumes with WAL.
        "ObjectStore.barmancloud.cnpg.io",
    }
)
"""Kinds that Helm must not delete, spelled as at the start of a generated file's name."""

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
"""Kubernetes refuses a larger Secret. Helm keeps a release in one, with the whole chart."""
_RESERVED_BYTES: Final = 16 * 2**10
"""For what people add: their values, and a description."""


def build_chart(regions: Mapping[str, Mapping[str, bytes]], version: str) -> dict[str, bytes]:
    """The files of a chart. regions: published files by `ENVIRONMENT/REGION` and path, in fleet order.

    UserError for regions whose definitions of custom resources differ, since Helm installs one set, and for
    more regions than Helm can keep.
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
            crd = _without_header(content)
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
        # One less than by their share: what Helm keeps beside the regions is about as large as one of them.
        limit = max(1, (_MAX_SECRET_BYTES - _RESERVED_BYTES) * len(regions) // size - 1)
        raise UserError(
            f"a chart with {len(regions)} regions cannot be installed: Helm's release Secret would be "
            f"{size / 2**20:.1f} MiB, and Kubernetes allows 1 MiB. Package at most {limit} regions "
            "per chart: "
            f"novacron package helm {' '.join(list(regions)[:2])}"
        )
    return {**chart_files, CHART_FILE: chart_files[CHART_FILE] + _checksum_line(chart_files)}


def is_unmodified(files: Mapping[str, bytes]) -> bool:
    """Whether `files` are exactly a chart that `chart` returned, so that replacing them loses nothing."""
    lines = files.get(CHART_FILE, b"").splitlines(keepends=True)
    return bool(lines) and lines[-1] == _checksum_line({**files, CHART_FILE: b"".join(lines[:-1])})


def _checksum_line(files: Mapping[str, bytes]) -> bytes:
    listing = json.dumps({path: hashlib.sha256(files[path]).hexdigest() for path in sorted(files)})
    return f"# Checksum for novacron package helm: {hashlib.sha256(listing.encode()).hexdigest()}\n".encode()


def _with_keep_policy(name: str, content: bytes) -> bytes:
    """The file `name`, annotated so that Helm keeps its object if deleting that would delete data."""
    if name.partition("_")[0] not in _KEEP_ON_UNINSTALL_KINDS:
        return content
    try:
        manifest = yaml.safe_load(content)
        annotations = manifest["metadata"].setdefault("annotations", {})
        annotations.setdefault("helm.sh/resource-policy", "keep")
    except (yaml.YAMLError, AttributeError, KeyError, TypeError):
        raise UserError(f"generated file {name} is not a valid manifest; run `novacron synth`") from None
    return to_yaml(manifest, "Helm keeps this object on uninstall, because deleting it would delete data.")


def in_federation(region_files: Iterable[str]) -> bool:
    """Whether a region with these files gets its API from Karmada, and so can't be installed by Helm."""
    return any(path.startswith(f"{names.FEDERATION}/") for path in region_files)


def _release_secret_bytes(files: Mapping[str, bytes], rendered: bytes) -> int:
    """How large the Secret of a release is: as Helm writes it, in JSON, packed, and as text."""
    encoded = [{"name": path, "data": base64.b64encode(content).decode()} for path, content in files.items()]
    release = json.dumps({"chart": {"files": encoded}, "manifest": rendered.decode()}).encode()
    return len(base64.b64encode(gzip.compress(release)))


def _without_header(content: bytes) -> bytes:
    """The first line names the region's own fleet file."""
    comment, _, rest = content.partition(b"\n")
    return rest if comment.startswith(b"#") else content


def _values(environment: str, region: str) -> bytes:
    return yaml.safe_dump({"environment": environment, "region": region}).encode()
