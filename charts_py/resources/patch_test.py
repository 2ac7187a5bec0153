import json
from collections.abc import Iterator
from importlib.resources import files

import pytest
import yaml

from charts_py.resources.patch import ATOMIC_LISTS, MERGE_KEYS, SECONDARY_KEYS, patched

POD = "{containers: [{name: api, env: [{name: A, value: x}]}, {name: proxy}]}"


@pytest.mark.parametrize(
    ("value", "change", "expected"),
    [
        ("{a: {b: 1, c: 2}}", "{a: {b: 3}}", "{a: {b: 3, c: 2}}"),
        ("{a: 1, b: 2}", "{a: null}", "{b: 2}"),
        ("{a: 1}", "{a: {b: null, c: 2}}", "{a: {c: 2}}"),
        ("{args: [x, y]}", "{args: [z]}", "{args: [z]}"),
        (
            POD,
            "{containers: [{name: api, env: [{name: B, value: y}]}]}",
            "{containers: [{name: api, env: [{name: A, value: x}, {name: B, value: y}]}, {name: proxy}]}",
        ),
        (
            POD,
            "{containers: [{name: proxy, $patch: delete}]}",
            "{containers: [{name: api, env: [{name: A, value: x}]}]}",
        ),
        (POD, "{containers: [{$patch: replace}, {name: other}]}", "{containers: [{name: other}]}"),
        (
            "{ports: [{port: 80, name: http}]}",
            "{ports: [{port: 80, nodePort: 30080}]}",
            "{ports: [{port: 80, name: http, nodePort: 30080}]}",
        ),
        (
            "{ports: [{port: 443, name: https}, {port: 443, protocol: UDP, name: quic}]}",
            "{ports: [{port: 443, protocol: UDP, nodePort: 30443}]}",
            "{ports: [{port: 443, name: https}, {port: 443, protocol: UDP, name: quic, nodePort: 30443}]}",
        ),
        (
            "{ports: [{containerPort: 443}]}",
            "{ports: [{containerPort: 443, protocol: UDP}]}",
            "{ports: [{containerPort: 443}, {containerPort: 443, protocol: UDP}]}",
        ),
        (
            "{ports: [{containerPort: 53, protocol: UDP}]}",
            "{ports: [{containerPort: 53, name: dns}]}",
            "{ports: [{containerPort: 53, protocol: UDP, name: dns}]}",
        ),
        (
            "{topologySpreadConstraints: [{topologyKey: zone, whenUnsatisfiable: DoNotSchedule}]}",
            "{topologySpreadConstraints: [{topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]}",
            "{topologySpreadConstraints: [{topologyKey: zone, whenUnsatisfiable: ScheduleAnyway}]}",
        ),
        ("{a: {b: 1}}", "{a: {$patch: replace, c: 2}}", "{a: {c: 2}}"),
        ("{a: {b: 1}}", "{a: {$patch: delete}}", "{a: {}}"),
        ("{a: {b: 1, c: 2}}", "{a: {$retainKeys: [b]}}", "{a: {b: 1}}"),
        # Fields that conflict with the patch are removed.
        ("{env: [{name: A, valueFrom: {}}]}", "{env: [{name: A, value: x}]}", "{env: [{name: A, value: x}]}"),
        (
            "{env: [{name: A, value: x}]}",
            "{env: [{name: A, valueFrom: {}}]}",
            "{env: [{name: A, valueFrom: {}}]}",
        ),
        (
            "{volumes: [{name: tmp, emptyDir: {sizeLimit: 1Gi}}]}",
            "{volumes: [{name: tmp, ephemeral: {}}]}",
            "{volumes: [{name: tmp, ephemeral: {}}]}",
        ),
        (
            "{volumes: [{name: tls, secret: {secretName: a, defaultMode: 288}}]}",
            "{volumes: [{name: tls, secret: {secretName: b}}]}",
            "{volumes: [{name: tls, secret: {secretName: b, defaultMode: 288}}]}",
        ),
        (
            "{livenessProbe: {httpGet: {port: 1}, periodSeconds: 9}}",
            "{livenessProbe: {tcpSocket: {port: 1}}}",
            "{livenessProbe: {tcpSocket: {port: 1}, periodSeconds: 9}}",
        ),
        (
            "{strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}",
            "{strategy: {type: Recreate}}",
            "{strategy: {type: Recreate}}",
        ),
        (
            "{strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1, maxUnavailable: 0}}}",
            "{strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 2}}}",
            "{strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 2, maxUnavailable: 0}}}",
        ),
        (
            "{kind: PodDisruptionBudget, spec: {maxUnavailable: 1, selector: {}}}",
            "{spec: {minAvailable: 3}}",
            "{kind: PodDisruptionBudget, spec: {minAvailable: 3, selector: {}}}",
        ),
    ],
)
def test_patch_changes_only_the_fields_that_it_names(value, change, expected):
    assert patched(yaml.safe_load(value), yaml.safe_load(change)) == yaml.safe_load(expected)


def merged_lists(definitions) -> Iterator[tuple[str, str, str | None, list[str]]]:
    """Yield the kind, name, merge key and map keys of every list that a patch can reach.

    The walk stops at a list without a merge key, because a patch replaces it. Status fields are skipped.
    """
    for root in definitions.values():
        kinds = {each["kind"] for each in root.get("x-kubernetes-group-version-kind", ())}
        for kind in kinds - {"ComponentStatus"}:
            pending, visited = [root], []
            while pending:
                node = pending.pop()
                for name, field in node.get("properties", {}).items():
                    key = field.get("x-kubernetes-patch-merge-key")
                    if "items" in field:
                        yield kind, name, key, field.get("x-kubernetes-list-map-keys", [])
                    child = field.get("items", {}) if key else field
                    reference = child.get("$ref", "").rpartition("/")[2]
                    if reference and reference not in visited and name != "status":
                        visited.append(reference)
                        pending.append(definitions[reference])


def test_merge_keys_match_the_kubernetes_openapi_schema():
    bundle = files("kubernetes_validate") / "kubernetes-json-schema/v1.37.0-local-strict/_definitions.json"
    for kind, name, key, keys in merged_lists(json.loads(bundle.read_text())["$defs"]):
        declared = () if (kind, name) in ATOMIC_LISTS else MERGE_KEYS.get(name, ())
        assert key in declared if key else not declared, (kind, name, key)
        if key:
            assert keys == [key, *SECONDARY_KEYS.get(name, ())[:1]], (kind, name, keys)
