"""Read facts for warnings from the generated files: container images, certificates and the replica store."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from charts_py.contract import labels
from charts_py.contract.accessors import mappings, number, string_map, text, value_at
from charts_py.contract.finding import Finding, synth_warning
from charts_py.contract.image_reference import Image
from charts_py.contract.names import DWCP, DWCP_CONFIG, DWCP_STORE, NAMESPACE, PRODUCT
from charts_py.contract.runtime_images import is_local_image
from charts_py.fleet.warnings import StoreFacts
from charts_py.inputs.yaml_loader import load_value
from charts_py.validation.agent_config import agent_settings


def has_self_signed_agents(files: Mapping[str, bytes]) -> bool:
    """Return whether a region's files, by path, have the operator issue the certificate of its agents."""
    return f"{labels.ISSUE_CERTIFICATE}:".encode() in _file_of(files, "DaemonSet.apps", DWCP)


def store_facts(files: Mapping[str, bytes]) -> StoreFacts:
    """Return what a region's files, by path, say about its replica store."""
    config_file = _file_of(files, "ConfigMap", DWCP_CONFIG)
    if b"hosts" not in config_file:
        return StoreFacts()
    config: object = None
    config_map = load_value(config_file)
    for content in string_map(config_map, "data").values():
        config = config or agent_settings(content)
    if not value_at(config, "hosts"):
        return StoreFacts()
    stateful_set = load_value(_file_of(files, "StatefulSet.apps", DWCP_STORE))
    claims = mappings(stateful_set, "spec", "volumeClaimTemplates")
    return StoreFacts(
        min_age_hours=number(config, "history", "minAgeHours"),
        uses_default_class=any(not text(claim, "spec", "storageClassName") for claim in claims),
    )


def _file_of(files: Mapping[str, bytes], kind: str, name: str) -> bytes:
    """Return the file of one of NovaCron's objects, or no bytes if the region does not have it."""
    suffix = f"/{kind}_{NAMESPACE}_{name}.yaml"
    return next((content for path, content in files.items() if path.endswith(suffix)), b"")


_IMAGE: Final = re.compile(rb"^[ -]*image(?:Name)?: ['\"]?([^\s'\"{]+:[^\s'\"]+)", re.MULTILINE)


def find_images(files: Iterable[bytes]) -> list[str]:
    """Return all container images that the manifests refer to, sorted."""
    references = set()
    for file in set(files):
        for line in _lines_containing(file, b"image"):
            references.update(_IMAGE.findall(line))
    return sorted(image.decode() for image in references)


def _lines_containing(content: bytes, word: bytes) -> Iterator[bytes]:
    """Yield the lines that have `word`, which is many times faster than a search with a regex."""
    position = content.find(word)
    while position != -1:
        end = content.find(b"\n", position)
        end = len(content) if end == -1 else end
        yield content[content.rfind(b"\n", 0, position) + 1 : end]
        position = content.find(word, end)


def image_warnings(names: Iterable[str], fleet_files: Sequence[str]) -> list[Finding]:
    """Return one warning for images without a registry, and one for other images without a digest.

    No node pulls NovaCron's local images, so they get neither.
    """
    unpinned = [name for name in names if not Image.parse(name).digest and not is_local_image(name)]
    unqualified = [name for name in unpinned if not Image.parse(name).registry]
    fleet_file = fleet_files[0] if len(fleet_files) == 1 else "fleet/*.yaml"
    warnings = []
    if unqualified:
        warnings.append(
            f"nodes will pull {_summarize(unqualified)} from Docker Hub, where anyone could own the name.\n"
            "  Add the registry to each name, such as docker.io/."
        )
    tagged = [name for name in unpinned if Image.parse(name).registry]
    if tagged:
        fix = "Append @sha256:DIGEST to each name."
        if any(PRODUCT in name for name in tagged):
            fix = (
                f"Set images.<name>.digest in {fleet_file}, or append @sha256:DIGEST to a third-party image."
            )
        warnings.append(f"no digest pins {_summarize(tagged)}.\n  {fix}")
    return list(map(synth_warning, warnings))


def _summarize(names: list[str]) -> str:
    others = len(names) - 1
    return names[0] + (f" and {others} other image{'s' if others > 1 else ''}" if others else "")
