"""The risk that a YAML or JSON file in a ConfigMap stops parsing."""

from __future__ import annotations

import json
from collections.abc import Iterator

from charts_py.contract.accessors import string_map
from charts_py.contract.finding import Finding
from charts_py.contract.manifest import Manifest
from charts_py.contract.risks import RiskRule
from charts_py.inputs.yaml_errors import YamlError
from charts_py.inputs.yaml_loader import load_value
from charts_py.review.cluster_change import ClusterChange
from charts_py.review.model import ObjectReview
from charts_py.review.renames import name_without_hash
from charts_py.review.rule_registry import on_apply


@on_apply
def config_stops_parsing(review: ObjectReview, cluster: ClusterChange) -> Iterator[Finding]:
    if review.built_in or not review.is_a("ConfigMap"):
        return

    # A configMapGenerator renames its ConfigMap with each edit.
    old = review.old or cluster.index(_removed_config_maps).get(name_without_hash(review.object))
    new_files = string_map(review.new, "data")
    for key, old_content in string_map(old, "data").items():
        content = new_files.get(key, old_content)
        if content != old_content and not _parses(key, content) and _parses(key, old_content):
            yield Finding(RiskRule.CONFIG_UNPARSABLE, f"the key {key} no longer parses", "correct its syntax")


def _removed_config_maps(cluster: ClusterChange) -> dict[str, Manifest | None]:
    return {name_without_hash(each.object): each.old for each in cluster.changed("ConfigMap") if not each.new}


def _parses(key: str, content: str) -> bool:
    try:
        if key.endswith(".json"):
            json.loads(content)
        elif key.endswith((".yaml", ".yml")):
            load_value(content)
    except ValueError, RecursionError, YamlError:
        return False
    return True
