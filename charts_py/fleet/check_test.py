from dataclasses import fields

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from charts_py.contract.finding import Finding
from charts_py.contract.schema.setting import setting_key
from charts_py.contract.settings.environment import Environment
from charts_py.contract.settings.workloads import Api
from charts_py.fleet.check import FleetSource, check_document
from charts_py.fleet.problem import headline, with_excerpt
from charts_py.fleet.yaml_reader import read_yaml

HEAD = "environment: lab\nversion: 3.0.0\n"
ONE_REGION = "regions: [{name: a}]\n"
AZURE = "{name: backups, region: westeurope}"
ENDPOINT = "network: {dwcpEndpoint: 'x:1'}"
FEDERATION = "defaults: {federation: {karmada: k}}\n"
ARGOCD = "argocd: {mode: hub, repoURL: 'https://example.com/x.git'}\n"
MONITORED = "monitoring: {prometheus: true, namespace: observability}"
NODES = "nodes: {autoscaler: cluster-autoscaler, groups: [{name: a}]}"
API_KEYS = ", ".join(setting_key(declared) for declared in fields(Api))


def check_text(text: str) -> FleetSource | tuple[Finding, ...]:
    return check_document(read_yaml(text.encode(), "lab.yaml"), "lab")


def headlines(text: str) -> list[str]:
    result = check_text(text)
    assert not isinstance(result, FleetSource)
    return sorted(headline(problem).removeprefix("lab.yaml:") for problem in result)


def valid_environment(text: str) -> Environment:
    result = check_text(text)
    assert isinstance(result, FleetSource), result
    return result.environment


def test_error_in_anchor_shared_by_regions_is_reported_once() -> None:
    for mistake in ("minReplicas: 0", "minReplicas: 9, maxReplicas: 8", "host: _", "hots: x"):
        shared = f"regions: [{{name: a, api: &x {{{mistake}}}}}, {{name: b, api: *x}}, {{name: c, api: *x}}]"
        assert [each.partition(": ")[2][:14] for each in headlines(HEAD + shared)] == ["regions[0].api"]


INVALID_FILES = {
    # Keys
    "regions: [{name: a, api: {minReplcas: 3}}]": (
        f"3:27: regions[0].api.minReplcas: unknown key; did you mean minReplicas? allowed: {API_KEYS}"
    ),
    "regions: [{name: a, minReplicas: 3}]": "3:21: regions[0].minReplicas: unknown key; did you mean",
    "regions: [{name: a, api: {zzz: 3}}]": "3:27: regions[0].api.zzz: unknown key; allowed: ",
    "regions: [{name: a, api: {hots: null}}]": "3:27: regions[0].api.hots: unknown key; did you mean host?",
    "regions: [{cluster: a, name: }]": "3:24: regions[0].name: required key is missing: Name of the region.",
    "regions:": "3:1: regions: required key is missing: Regions of the environment, in rollout order.",
    # Types
    "regions: []": "3:10: regions: must have at least 1 entry; found 0",
    "regions: [a]": '3:11: regions[0]: must be a mapping; found "a"',
    "regions: [{name: 7}]": "3:18: regions[0].name: must be text in quotes: at most 31 lower-case letters, ",
    ONE_REGION
    + "defaults:": "4:10: defaults: must be a mapping; omit the key to use its default; found nothing",
    ONE_REGION
    + "defaults: {kubernetes: 1.20}": "must be text in quotes: a Kubernetes minor version, 1.33 or later",
    ONE_REGION
    + "defaults: {api: {resources: {requests: {cpu: 2e0}}}}": "500m or 2 for CPU, 512Mi or 32Gi for memory",
    ONE_REGION + "defaults: {api: {minReplicas: '3.0'}}": 'must be a whole number from 1 to 100; found "3.0"',
    ONE_REGION
    + "defaults: {api: {minReplicas: 3.0}}": "must be a whole number from 1 to 100; found the number 3.0",
    ONE_REGION
    + "defaults: {api: {spot: 1}}": "4:24: defaults.api.spot: must be true or false; found the number 1",
    ONE_REGION + "defaults: {network: {dwcpCIDRs: 10.0.0.0/8}}": "must be a list, as in [10.0.0.0/8]; found",
    ONE_REGION + "defaults: {api: yes}": 'write true, or "yes" in quotes; found yes',
    ONE_REGION + "defaults: {labels: {cost: 0x1F}}": 'quote it: "0x1F"',
    # Values
    ONE_REGION + "defaults: {provider: AWS}": (
        'unsupported value; found "AWS"; did you mean aws? allowed: aws, gcp, azure'
    ),
    ONE_REGION
    + "defaults: {api: {minReplicas: 0}}": "4:31: defaults.api.minReplicas: must be from 1 to 100; found 0",
    ONE_REGION
    + "defaults: {api: {requestsPerSecond: 0}}": "requestsPerSecond: must be of 1 or more; found 0",
    ONE_REGION
    + "defaults: {consensus: {volume: {size: 20GB}}}": "must be a Kubernetes quantity, as in 500m or 2",
    ONE_REGION
    + "home: |\n  a\n": "4:7: home: must be at most 31 lower-case letters, digits and hyphens, as in",
    ONE_REGION + f"waivers: [{{rule: r, object: o, expires: 2030-01-31, reason: {'x' * 401}}}]": (
        "4:61: waivers[0].reason: must have at most 400 characters; found 401"
    ),
    f"regions: [{', '.join(f'{{name: r{i}}}' for i in range(501))}]": (
        "must have at most 500 entries, because"
    ),
    # Rules that involve several values
    "regions: [{name: a, api: {maxReplicas: 2}}]": (
        "3:21: regions[0].api.minReplicas: minReplicas must not exceed maxReplicas; found 3, the default"
    ),
    "defaults: {api: {minReplicas: 9}}\nregions: [{name: a}, {name: b, api: {maxReplicas: 8}}]": (
        "4:32: regions[1].api.minReplicas: minReplicas must not exceed maxReplicas; found 9, from defaults"
    ),
    "defaults: {dwcp: {acp: {nodes: 4}}}\nregions: [{name: a}, {name: b}]": (
        "3:32: defaults.dwcp.acp.nodes: consensus needs an odd number of nodes: "
    ),
    ONE_REGION + "defaults: {security: {certificates: cert-manager, issuer: {kind: Issuer}}}": (
        "4:51: defaults.security.issuer.name: required key is missing: Name of an existing cert-manager"
    ),
    ONE_REGION
    + "defaults: {security: {certificates: cert-manager}}": "4:12: defaults.security.issuer: certificates: ",
    ONE_REGION
    + "images: {api: {tag: latest}}": "4:21: images.api.tag: `latest` can point to a different image",
    ONE_REGION + "argocd: {mode: hub}": "4:1: argocd.repoURL: Argo CD needs repoURL",
    # Rules about the whole file
    "regions: [{name: a}, {name: a}]": "3:29: regions[1].name: regions[0] already has this name; found",
    "regions: [{name: a}, {name: b, cluster: a}]": "regions[1].cluster: regions[0] already uses cluster a",
    f"regions: [{{name: a, {ENDPOINT}}}, {{name: b, {ENDPOINT}}}]": (
        "regions[0] already uses this endpoint; found"
    ),
    "home: us-east1\nregions: [{name: us-east-1}]": 'found "us-east1"; did you mean us-east-1?',
    "home: b\nregions: [{name: a}, {cluster: b}]": (
        "4:22: regions[1].name: required key is missing: Name of the region."
    ),
    ONE_REGION
    + "waivers: [{rule: r, object: o, expires: 2030-02-29, reason: x}]": "not a valid calendar date",
    # Rules about a region's settings
    ONE_REGION + f"defaults: {{provider: azure, backup: {{bucket: {AZURE}}}}}": "backup.bucket.account: ",
    ONE_REGION
    + f"defaults: {{provider: azure, backup: {{crossRegion: {AZURE}}}}}": "backup.crossRegion.account: ",
    ONE_REGION
    + "defaults: {drill: {}}": "4:19: defaults.drill: a restore test needs a backup; enable backup, or",
    ONE_REGION + "defaults: {dashboards: {}}": "from Prometheus; set monitoring.prometheus: true",
    ONE_REGION
    + "defaults: {api: {resources: {requests: {cpu: 1}, limits: {cpu: 900m}}}}": "than the request, 1;",
    ONE_REGION + "defaults: {api: {resources: {requests: {memory: 1Gi}, limits: {memory: 1000Mi}}}}": (
        "api.resources.limits.memory: the limit must not be lower than the request, 1Gi"
    ),
    ONE_REGION + "defaults: {api: {resources: {requests: {memory: 512m}}}}": "did you mean 512Mi?",
    ONE_REGION
    + "defaults: {consensus: {volume: {size: 100}}}": 'of a byte; found "100"; did you mean 100Mi?',
    ONE_REGION + "defaults: {agent: {resources: {requests: {memory: 512Mi}, limits: {memory: 1Gi}}}}": (
        "an agent with 512 streams (dwcp.amst.maxStreams) and 20Gi of data (agent.volume) can use "
        "up to 2032Mi"
    ),
    ONE_REGION
    + "defaults: {agent: {volume: {storageClass: fast}}}": "a storageClass needs size, the capacity of",
    ONE_REGION
    + "defaults: {network: {dwcpCIDRs: [10.0.0.0/8, 300.0.0.0/8]}}": "dwcpCIDRs[1]: not a valid CIDR: ",
    ONE_REGION + "defaults: {network: {dwcpCIDRs: [10.0.0.1/8]}}": "did you mean 10.0.0.0/8?",
    ONE_REGION + "defaults: {network: {dwcpEndpoint: 'a.example:65536'}}": "must be from 1 to 65535; found",
    # Dependencies between features
    "regions: [{name: a, postgresql: {rebuilds: 1}}]": "postgresql.rebuilds restores the database from",
    "regions: [{name: a, postgresql: {restoreTo: 2026-03-01T09:30:00Z}}]": "restoreTo applies only to a",
    "regions: [{name: a, postgresql: {restoreTo: '2026-03-01 09:30'}}]": "a time in UTC, as in",
    "regions: [{name: a, redis: {}}, {name: b}]": "regions[0].redis: Redis uses TLS with a certificate from",
    "regions: [{name: a, addOns: {}}]": "addOns: add-ons are installed by Argo CD, but argocd.mode",
    f"regions: [{{name: a, {NODES}}}]": "regions[0].nodes.autoscaler: needs provider: aws",
    f"regions: [{{name: a, provider: gcp, {NODES}}}]": "GKE adds and removes nodes itself",
    f"regions: [{{name: a, provider: aws, agent: {{maxNodes: 90}}, {NODES}}}]": (
        "regions[0].nodes.groups: the node groups can grow to 100 nodes, but the region is sized for 90"
    ),
    FEDERATION + "regions: [{name: a, monitoring: {prometheus: true}, api: {strategy: canary}}]": (
        "regions[0].api.strategy: canary and blueGreen analyze the pods of a single region"
    ),
    "regions: [{name: a, federation: {karmada: k}}, {name: b, federation: {karmada: other}}]": (
        "regions[1].federation.karmada: all federated regions of an environment must use the same"
    ),
    f"argocd: {{mode: per-cluster, repoURL: 'https://example.com/x.git'}}\n{FEDERATION}{ONE_REGION}": (
        "argocd.mode: a per-cluster Argo CD cannot reach Karmada"
    ),
    "regions: [{name: a, api: {signOn: {proxy: sso, admins: [ops, 'CN=on-call,DC=example']}}}]": (
        "api.signOn.admins[1]: must be a group name without commas"
    ),
    "regions: [{name: a, api: {signOn: {proxy: sso, readers: ['']}}}]": "readers[0]: must be a group name",
    "regions: [{name: a, store: {hosts: [{name: novacron-api}]}}]": "hosts[0].name: this name is reserved",
    "regions: [{name: a, store: {hosts: [{name: a.lab.consensus.novacron.io}]}}]": "this name is reserved",
    "regions: [{name: a, store: {hosts: [{name: x.novacron-consensus-headless.novacron.svc}]}}]": (
        "this name is reserved"
    ),
    "regions: [{name: a, store: {hosts: [{name: novacron-api.example}, {name: novacron-api.example}]}}]": (
        "hosts[1].name: store.hosts[0] already has this name"
    ),
    "regions: [{name: a, store: {quotas: [{group: b, size: 1Gi}]}}]": "quotas[0].group: no host in store",
    "regions: [{name: a, store: {hosts: [{name: h, group: b}], quotas: [{group: b, size: '500'}]}}]": (
        "quotas[0].size: must be at least"
    ),
    # Customizations that would break generated objects
    "regions: [{name: a, labels: {app: x}}]": "labels.app: this key is reserved for NovaCron; use a",
    "regions: [{name: a, labels: {team a: x}}]": "not a valid label or annotation key",
    "regions: [{name: a, pods: {env: {NOVACRON_X: x}}}]": (
        "pods.env.NOVACRON_X: this variable is reserved for"
    ),
    "regions: [{name: a, pods: {api: {env: {a-b: x}}}}]": "not a valid variable name",
    "regions: [{name: a, pods: {tolerations: [{key: a, effect: noschedule}]}}]": "did you mean NoSchedule?",
    "regions: [{name: a, pods: {api: {tolerations: [{key: a}, {key: b, effect: 1}]}}}]": (
        "pods.api.tolerations[1].effect: unknown"
    ),
    "regions: [{name: a, pods: {tolerations: [{key: a, operator: Exists, value: b}]}}]": (
        "pods.tolerations[0].value: the operator Exists matches any value"
    ),
    "regions: [{name: a, patches: {Service/x: {metadata: }}}]": "metadata: every object needs this field",
    "regions: [{name: a, patches: {Service/x: {metadata: {name: }}}}]": "metadata.name: every object needs",
    "regions: [{name: a, patches: {Service/x: {spec: {ports: [{port: 80, $patch: remove}]}}}}]": (
        "unknown value for this directive; use one of delete, merge, replace"
    ),
    "regions: [{name: a, patches: {Service/x: {spec: {$setElementOrder/ports: []}}}}]": (
        "unknown patch directive; use $patch or $retainKeys"
    ),
    # Objects that are managed outside NovaCron
    "regions: [{name: a, existing: {registry: us}}]": "not a valid object reference; use the format",
    "regions: [{name: a, existing: {Namespace novacron: us}}]": "NovaCron manages this",
    "regions: [{name: a, patches: {Namespace/novacron: {$patch: delete}}}]": "NovaCron manages this",
    "regions: [{name: a, monitoring: {namespace: novacron}}]": "reserved for NovaCron; Prometheus cannot",
    f"{ARGOCD}regions: [{{name: a, {MONITORED}, addOns: {{}}}}]": (
        "monitoring.namespace: the Prometheus add-on is installed in the namespace monitoring"
    ),
    "defaults: {secrets: {aws: {}}}\nregions: [{name: us-east-1}, {name: east}]": (
        "regions[1].secrets.aws.region: east is not an AWS region name; set secrets.aws.region"
    ),
}


@pytest.mark.parametrize("text", INVALID_FILES)
def test_each_error_is_one_problem_with_position_reason_and_remedy(text: str) -> None:
    (headline,) = headlines(HEAD + text)
    assert INVALID_FILES[text] in headline


def test_environment_name_must_match_file_name() -> None:
    (headline,) = headlines("environment: prod\nversion: 3.0.0\n" + ONE_REGION)
    assert "must match the file name, lab" in headline


def test_numeric_version_error_asks_for_semantic_version() -> None:
    (headline,) = headlines("environment: lab\nversion: 3.0\n" + ONE_REGION)
    assert "a semantic version, as in 4.0.0; found the number 3.0" in headline


def test_all_errors_in_a_file_are_reported_together() -> None:
    text = (
        "environment: lab\n"
        "version: 3\n"
        "defaults: {api: {spot: maybe}, dwcp: {acp: {nodes: 4}}}\n"
        "regions:\n"
        "  - {name: a, agent: {resources: {requests: {memory: 512m}}}}\n"
        "  - {name: a, provider: aws, provider: gcp}\n"
        "  - [b]\n"
        "waivers: [x, {rule: r, object: o, reason: y, expires: 2030-02-30}]\n"
    )
    assert [line.split(":")[0] for line in headlines(text)] == ["2", "3", "3", "5", "6", "6", "7", "8", "8"]


def test_invalid_value_causes_no_follow_on_rule_errors() -> None:
    text = HEAD + "defaults: {dwcp: {acp: {nodes: '7.5', quorumSize: 4}}}\n" + ONE_REGION
    assert [line.split(": ")[1] for line in headlines(text)] == ["defaults.dwcp.acp.nodes"]


def test_invalid_default_is_accepted_if_all_regions_override_it() -> None:
    text = HEAD + "defaults: {dwcp: {acp: {nodes: 4}}}\nregions: [{name: a, dwcp: {acp: {nodes: 5}}}]\n"
    assert valid_environment(text).regions[0].dwcp.acp.nodes == 5


def test_required_key_can_come_from_defaults_or_region() -> None:
    text = HEAD + (
        "defaults: {security: {certificates: cert-manager, issuer: {kind: Issuer}}}\n"
        "regions: [{name: a, security: {issuer: {name: x}}}]\n"
    )
    issuer = valid_environment(text).regions[0].security.issuer
    assert issuer is not None
    assert (issuer.name, issuer.kind) == ("x", "Issuer")


SCALARS = st.sampled_from(
    [
        *("environment", "version", "regions", "defaults", "name", "api", "dwcp", "acp"),
        *("nodes", "minReplicas", "network", "dwcpCIDRs", "lab", "a", "3.0.0", "3"),
        *("yes", "1Gi", "10.0.0.0/8", "'3'", "null", "images", "tag", "latest"),
        *("waivers", "expires", "2030-02-30", "home", "&x", "*x", "<<"),
    ]
)
VALUES = st.recursive(
    SCALARS,
    lambda below: (
        st.lists(below, max_size=3).map(lambda items: f"[{', '.join(items)}]")
        | st.lists(st.tuples(SCALARS, below), max_size=3).map(
            lambda items: "{" + ", ".join(f"{key}: {value}" for key, value in items) + "}"
        )
    ),
    max_leaves=10,
)


@pytest.mark.slow
@settings(max_examples=100)
@given(st.lists(st.tuples(SCALARS, VALUES), max_size=6))
@example([("<<", "{images: {&x: environment}}")])
def test_arbitrary_document_yields_environment_or_problems(entries: list[tuple[str, str]]) -> None:
    result = check_text("".join(f"{key}: {value}\n" for key, value in entries))
    if not isinstance(result, FleetSource):
        assert result
        for problem in result:
            with_excerpt(problem)


@pytest.mark.slow
@given(st.data())
def test_corrupting_one_line_of_valid_file_never_crashes_reader(data: st.DataObject) -> None:
    lines = (
        HEAD + "home: a\nargocd:\n  mode: none\ndefaults:\n  security:\n    issuer:\n      name: x\n"
        "regions:\n  - name: a\n    network:\n      dwcpEndpoint: a.b:8888\n      dwcpCIDRs: [10.0.0.0/8]\n"
        "  - name: b\n    backup:\n      bucket:\n        name: abc\n        region: r\n"
        "waivers:\n  - rule: r\n    object: o\n    reason: y\n    expires: 2030-01-31\n"
    ).splitlines()
    at = data.draw(st.integers(0, len(lines) - 1))
    match data.draw(st.sampled_from(["drop", "value", "key", "indent"])):
        case "drop":
            del lines[at]
        case "value":
            lines[at] = lines[at].partition(":")[0] + ": " + data.draw(VALUES)
        case "key":
            lines[at] = lines[at].replace("e", "", 1)
        case _:
            lines[at] = "  " + lines[at]
    result = check_text("\n".join(lines))
    assert isinstance(result, FleetSource) or result


PATCH = "Service/x: {spec: {clusterIP: null}}"
ARCHIVED = "backup: {enabled: true, bucket: {name: backups, region: x}}"


def replica_fleet(origin: str) -> str:
    """Return a fleet in which region `b` replicates the database of region `a`.

    Region `a` has the settings `origin`.
    """
    return f"regions: [{{name: a, {origin}}}, {{name: b, postgresql: {{replicaOf: a}}}}]"


def test_postgresql_replica_reads_archive_of_primary_region() -> None:
    regions = valid_environment(HEAD + replica_fleet(f"postgresql: {{rebuilds: 2}}, {ARCHIVED}")).regions
    assert regions[0].postgresql_origin is None
    origin = regions[1].postgresql_origin
    assert origin is not None
    assert (origin.region, origin.bucket.name, origin.rebuilds) == ("a", "backups", 2)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (replica_fleet("api: {}"), "postgresql is not enabled in a"),
        (
            replica_fleet("postgresql: {}"),
            "a has no WAL archive to replicate from, because backup is not enabled there",
        ),
        (
            replica_fleet(f"postgresql: {{replicaOf: b}}, {ARCHIVED}"),
            "the database in a is itself a replica",
        ),
    ],
)
def test_invalid_replica_of_error_lists_eligible_primaries(text: str, reason: str) -> None:
    extended = f"{text[:-1]}, {{name: c, postgresql: {{}}, {ARCHIVED}}}]"
    (line,) = [line for line in headlines(HEAD + extended) if "regions[1]" in line]
    assert f"regions[1].postgresql.replicaOf: {reason}; regions that can be the primary: c" in line


def test_replica_of_rejects_own_region_and_unknown_region() -> None:
    self_replica = f"{{name: a, postgresql: {{replicaOf: a}}, {ARCHIVED}}}"
    text = f"regions: [{self_replica}, {{name: b, postgresql: {{replicaOf: x}}}}]"
    lines = headlines(HEAD + text)
    assert len(lines) == 2
    assert any("regions[0].postgresql.replicaOf: the database in a is itself a replica" in f for f in lines)
    assert any("regions[1].postgresql.replicaOf: unknown region" in f for f in lines)


def test_promoted_database_reads_archive_of_former_primary_unless_that_is_a_replica() -> None:
    promoted = "{name: b, postgresql: {promotedFrom: a}}"
    region = valid_environment(
        HEAD + f"regions: [{{name: a, postgresql: {{}}, {ARCHIVED}}}, {promoted}]"
    ).regions[1]
    assert region.postgresql_origin is not None
    assert region.postgresql_origin.region == "a"
    promoted_and_archived = f"{{name: b, postgresql: {{promotedFrom: a}}, {ARCHIVED}}}"
    (line,) = headlines(
        HEAD + f"regions: [{{name: a, postgresql: {{replicaOf: b}}, {ARCHIVED}}}, {promoted_and_archived}]"
    )
    assert "regions[1].postgresql.promotedFrom: the database in a is itself a replica" in line
    assert "remove promotedFrom once the database in b accepts writes" in line


@pytest.mark.parametrize(
    ("defaults", "override", "expected"),
    [
        ("labels: {team: a}", "labels: null", {}),
        (f"patches: {{{PATCH}, Service/z: {{}}}}", "patches: {Service/x: null}", {"Service/z": {}}),
        # Inside a patch, null applies to the patched object and is preserved.
        ("patches: {}", f"patches: {{{PATCH}}}", {"Service/x": {"spec": {"clusterIP": None}}}),
    ],
)
def test_null_in_region_removes_default(defaults: str, override: str, expected: object) -> None:
    text = f"{HEAD}defaults: {{{defaults}}}\nregions: [{{name: a, {override}}}]"
    assert getattr(valid_environment(text).regions[0], override.partition(":")[0]) == expected


def test_region_can_override_version_and_images() -> None:
    images = "images: {registry: r.example, api: {tag: 3.0.1}}\n"
    region = "{name: b, version: 3.1.0, images: {flat: true, api: {tag: null}}}"
    first, second = valid_environment(f"{HEAD}{images}regions: [{{name: a}}, {region}]").regions
    assert [first.image(each) for each in ("api", "operator")] == [
        "r.example/novacron/api:3.0.1",
        "r.example/novacron/operator:3.0.0",
    ]
    assert [second.image(each) for each in ("api", "operator")] == [
        "r.example/novacron-api:3.1.0",
        "r.example/novacron-operator:3.1.0",
    ]


SHARED = "healthCheck: 0f5c4e11-9a9b-4a52-8c3e-2f4f7a1b9c01, host: api.example"


def shared_host_fleet(*regions: str) -> str:
    """Return a fleet whose regions share a host name. Each argument holds one region's routing settings."""
    entries = (
        f"{{name: r{position}, api: {{host: r{position}.example}}, serviceMesh: {{enabled: true}}, "
        f"dns: {{provider: route53, shared: {{{SHARED}, {routing}}}}}}}"
        for position, routing in enumerate(regions)
    )
    return f"{HEAD}regions: [{', '.join(entries)}]\n"


def test_shared_host_requires_one_routing_policy_and_distinct_continents() -> None:
    assert len(valid_environment(shared_host_fleet("by: place, continent: EU", "by: place")).regions) == 2
    (line,) = headlines(shared_host_fleet("by: latency", "by: weight"))
    assert "regions[1].dns.shared.by: regions[0] routes api.example by latency; all regions that" in line
    (line,) = headlines(shared_host_fleet("by: place", "by: place"))
    assert "regions[0] already serves the rest of the world" in line


@pytest.mark.parametrize("provider", ["cloudflare", "google", "other"])
def test_shared_host_requires_health_check_only_with_route_53(provider: str) -> None:
    text = shared_host_fleet("").replace(SHARED, "host: api.example")
    (line,) = headlines(text)
    assert "regions[0].dns.shared.healthCheck: required key is missing" in line
    assert valid_environment(text.replace("route53", provider))


def test_shared_host_requires_regional_api_host() -> None:
    (line,) = headlines(shared_host_fleet("by: latency").replace("api: {host: r0.example}", "api: {}"))
    assert "set api.host" in line


def test_first_federated_region_lists_all_members_and_regions_can_opt_out() -> None:
    regions = (
        "regions: [{name: a, federation: null}, {name: b, cluster: far}, {name: c, api: {minReplicas: 7}}]\n"
    )
    first, second, third = valid_environment(HEAD + FEDERATION + regions).regions
    assert (first.federation, first.federated, third.federated) == (None, (), ())
    assert [(each.cluster, each.min_replicas) for each in second.federated] == [
        ("far", Api().min_replicas),
        ("c", 7),
    ]


def test_unambiguous_values_are_coerced_to_expected_type() -> None:
    (region,) = valid_environment(
        HEAD
        + "regions:\n- name: a\n  kubernetes: 1.36\n  labels: {cost: 4711, version: 1.10}\n"
        + "  api: {resources: {requests: {cpu: 1, memory: 2147483648}}}\n"
        + "  pods: {imagePullSecrets: [{name: registry}, quay], env: {DEBUG: true, RETRIES: 3}}\n"
    ).regions
    assert region.kubernetes == "1.36"
    assert region.labels == {"cost": "4711", "version": "1.10"}
    assert (region.api.resources.requests.cpu, region.api.resources.requests.memory) == ("1", "2147483648")
    assert region.pods.image_pull_secrets == ("registry", "quay")
    assert region.pods.env == {"DEBUG": "true", "RETRIES": "3"}


@pytest.mark.parametrize(
    ("setting", "suggestion"),
    [
        ("replicas: 3", "api.minReplicas"),
        ("resources: {}", "api.resources"),
        ("consensus: {volume: {size: 100GB}}", "100Gi"),
        ("consensus: {volume: {size: 1.5 TiB}}", "1.5Ti"),
        ("api: {resources: {requests: {memory: 512mb}}}", "512Mi"),
        ("api: {resources: {requests: {cpu: 2 cores}}}", "2"),
        ("api: {resources: {requests: {cpu: 500 m}}}", "500m"),
    ],
)
def test_setting_in_another_notation_gets_the_intended_suggestion(setting, suggestion):
    (headline,) = headlines(f"{HEAD}regions: [{{name: a, {setting}}}]")
    assert f"did you mean {suggestion}?" in headline


def test_rule_about_an_empty_section_does_not_report_its_type():
    (headline,) = headlines(HEAD + "regions: [{name: a, redis: {}}]")
    assert "cert-manager" in headline
    assert "found" not in headline
