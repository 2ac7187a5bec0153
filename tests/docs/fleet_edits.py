"""The fleet edits of the manual, as the successive states of a fleet file."""

from __future__ import annotations

import json
import re
import textwrap
from dataclasses import dataclass, field
from typing import Any, Final

import yaml

from charts_py.contract.version import VERSION
from tests.docs.tutorial import ORIGIN, REGISTRY, merged
from tests.fakes.reviewed_change import manifest, workload
from tests.repository import ROOT

Fleet = dict[str, Any]

ONE_REGION: Final = f"""
environment: production
version: {VERSION}
images: {{registry: {REGISTRY}}}
argocd: {{mode: hub, repoURL: "{ORIGIN}"}}
defaults: {{provider: aws, kubernetes: "1.36", network: {{dwcpBalancerClass: auto}}}}
regions: [{{name: us-east-1}}]
"""
_HAS_SHOP: Final = "defaults: {existing: {Namespace shop: the shop team}}"
_YAML_BLOCK: Final = re.compile(r"^( *)```yaml\n(.*?)^\1```$", re.MULTILINE | re.DOTALL)
_TOP_LEVEL_KEYS: Final = {"applications", "argocd", "defaults", "regions", "version"}


@dataclass(frozen=True, kw_only=True)
class Procedure:
    """Each state after the first is one pull request."""

    page: str
    states: list[Fleet]
    printed_waivers: str = ""
    """The rules whose waivers the page tells the reader to copy from the diff, separated by spaces."""
    files: list[dict[str, str]] = field(default_factory=list)
    """The other files in `fleet/`, for each state."""
    cleans_up: bool = False
    """Whether the last pull request runs `novacron synth --forget-removed`."""


def shown(page: str, substring: str) -> str:
    """Return the only YAML block of `docs/PAGE.md` that contains `substring`."""
    blocks = _YAML_BLOCK.findall((ROOT / f"docs/{page}.md").read_text())
    matches = [textwrap.dedent(text) for _, text in blocks if substring in text]
    assert len(matches) == 1, f"docs/{page}.md has {len(matches)} YAML blocks with {substring!r}"
    return matches[0]


def edited(fleet: Fleet, *excerpts: str) -> Fleet:
    """Merge excerpts into a fleet. Region settings without a parent key go to the first region."""
    for text in excerpts:
        excerpt = yaml.safe_load(text)
        if isinstance(excerpt, list):
            excerpt = {"regions": excerpt}
        elif not _TOP_LEVEL_KEYS & excerpt.keys():
            excerpt = {"regions": [{"name": fleet["regions"][0]["name"], **excerpt}]}
        fleet = merged(fleet, excerpt)
    return fleet


def follow(page: str, fleet: Fleet, *substrings: str, printed_waivers: str = "") -> Procedure:
    """Return the procedure that merges these blocks of a page, one after another."""
    states = [fleet]
    for substring in substrings:
        states.append(edited(states[-1], shown(page, substring)))
    return Procedure(page=page, states=states, printed_waivers=printed_waivers)


def and_back(page: str, fleet: Fleet, *excerpts: str, printed_waivers: str = "") -> Procedure:
    """Return the procedure that makes an edit and then reverts it."""
    return Procedure(
        page=page, states=[fleet, edited(fleet, *excerpts), fleet], printed_waivers=printed_waivers
    )


def procedures() -> dict[str, Procedure]:
    plain = edited(yaml.safe_load(ONE_REGION), shown("guides/certificates", "certificates: cert-manager"))
    return {**_databases(plain), **_regions(plain), **_reverts(plain), **_features(plain), **_teams(plain)}


def _databases(plain: Fleet) -> dict[str, Procedure]:
    page, upgrade = "guides/postgresql", "guides/upgrade-and-rollback"
    second = "[{name: eu-west-1, backup: {enabled: true, bucket: {name: backups-eu, region: eu-west-1}}}]"
    source = edited(plain, shown(page, "backups-us-east-1"), second)
    pair = edited(source, shown(page, "replicaOf: us-east-1"))

    old = edited(
        pair, "defaults: {postgresql: {image: 'ghcr.io/cloudnative-pg/postgresql:17.6-minimal-trixie'}}"
    )
    new = edited(old, shown(upgrade, "upgradedTo"))
    rebuilt = edited(old, "defaults: {postgresql: {rebuilds: 1}}")
    new_bucket = edited(source, "backup: {bucket: {name: replica}}")
    return {
        "postgresql": follow(page, plain, "backups-us-east-1", "work_mem", "restoreTo"),
        "postgresql-standby": Procedure(page=page, states=[source, pair]),
        "lost-bucket": Procedure(
            page=page, states=[source, new_bucket], printed_waivers="backups-out-of-sight"
        ),
        "major-upgrade": Procedure(page=upgrade, states=[old, new]),
        "failed-upgrade": Procedure(page=upgrade, states=[new, old], printed_waivers="upgrade-unsupported"),
        "old-archive": Procedure(page=upgrade, states=[new, rebuilt], printed_waivers="data-deleted"),
        "redis": follow("guides/redis", plain, "redis: {}", "maxmemory"),
    }


def _regions(plain: Fleet) -> dict[str, Procedure]:
    page = "guides/manage-regions"
    two = edited(plain, shown(page, "dwcpEndpoint"))
    public = edited(plain, re.sub(r", dwcpCIDRs: \[.*\]", "", shown(page, "dwcpEndpoint")))
    backed_up = edited(two, _HAS_SHOP, shown("guides/backups", "crossRegion"), "{drill: {}, postgresql: {}}")
    staffed = edited(backed_up, shown("concepts/security-model", "breakGlass"))
    restored = edited(backed_up, "postgresql: {rebuilds: 1}")
    recovering = edited(restored, "backup: {recovering: true}", shown("guides/argocd", "lostRegions"))

    new_classes = "{consensus: {volume: {storageClass: fast}}, store: {volume: {storageClass: fast}}}"
    moving = edited(backed_up, shown(page, "recovering"), new_classes)
    moved = edited(moving, "backup: {recovering: false}") | {"argocd": backed_up["argocd"]}

    settings = {"backup": backed_up["regions"][0]["backup"], "postgresql": {}}
    old_name = merged({**backed_up, "regions": [{"name": "eu-west-1"}]}, {"defaults": settings})
    new_name = {**old_name, **yaml.safe_load(shown(page, "cluster: eu-west-1"))}

    federation = "guides/federation"
    handover = shown(federation, "Prune=false")
    federated = edited(two, shown(federation, "karmada: karmada"))
    one_left = edited(federated, "[{name: eu-west-1, federation: null}]")
    return {
        "add-region": Procedure(page=page, states=[plain, two]),
        "add-public-region": Procedure(page=page, states=[plain, public], printed_waivers="service-exposed"),
        "add-load-balancer": follow("guides/load-balancers", plain, "dwcpBalancerClass"),
        "private-load-balancer": Procedure(
            page="guides/load-balancers",
            states=[two, edited(two, "network: {dwcpBalancer: private}")],
            printed_waivers="load-balancer-replaced",
        ),
        "rename-region": Procedure(
            page=page, states=[old_name, new_name], printed_waivers="backups-out-of-sight"
        ),
        "move-region-and-back": Procedure(
            page=page, states=[backed_up, moving, moved, backed_up], printed_waivers="data-left-behind"
        ),
        "remove-region": Procedure(
            page=page,
            states=[staffed, {**staffed, "regions": [{"name": "eu-west-1"}]}],
            printed_waivers="access-left",
        ),
        "restore": Procedure(page="guides/backup-and-restore", states=[backed_up, recovering, restored]),
        "federate": Procedure(
            page=federation, states=[two, edited(two, handover), edited(federated, handover), federated]
        ),
        "leave-federation": Procedure(
            page=federation, states=[federated, one_left], printed_waivers="application-emptied"
        ),
        "end-federation": Procedure(
            page=federation, states=[one_left, two], printed_waivers="application-emptied"
        ),
        "waves": follow("guides/argocd", two, "waveSizes"),
        "host-addresses": follow(
            "guides/vm-replication", two, "dwcpEndpoint", printed_waivers="service-exposed"
        ),
        "kubevirt": follow("guides/vm-replication", two, "tier: gold"),
    }


def _reverts(plain: Fleet) -> dict[str, Procedure]:
    canary, sso, upgrade = "guides/canary-releases", "guides/single-sign-on", "guides/upgrade-and-rollback"
    monitored = edited(plain, "monitoring: {prometheus: true}")
    older = edited(plain, "defaults: {kubernetes: '1.35'}")
    published = edited(plain, shown("guides/dns", "provider: route53"))
    return {
        "canary": and_back(canary, monitored, shown(canary, "strategy: canary")),
        "single-sign-on": and_back(
            sso,
            edited(plain, "version: 3.7.0"),
            shown(sso, "signOn:"),
            printed_waivers="access-control-weakened",
        ),
        "release": and_back(upgrade, edited(plain, f"version: {VERSION}"), "version: 9.0.0"),
        "etcd-members": and_back(
            "guides/consensus", edited(plain, "dwcp: {acp: {nodes: 3}}"), "dwcp: {acp: {nodes: 5}}"
        ),
        "kubernetes": Procedure(page=upgrade, states=[older, plain]),
        "remove-records": Procedure(
            page="guides/dns", states=[published, {**published, "regions": plain["regions"]}]
        ),
    }


def _features(plain: Fleet) -> dict[str, Procedure]:
    with_host = edited(plain, shown("guides/vm-replication", "dwcpEndpoint"))
    in_europe = {**plain, "regions": [{"name": "eu-west-1"}]}
    return {
        "access": follow("concepts/security-model", plain, "breakGlass", printed_waivers="more-subjects"),
        "add-ons": follow(
            "guides/add-ons",
            edited(plain, "serviceMesh: {enabled: true}"),
            "addOns: {}",
            "charts.example.com",
            "scheme: internal",
            "managed: false",
        ),
        "backups": follow("guides/backups", edited(plain, _HAS_SHOP), "crossRegion", "drill:"),
        "certificates": follow(
            "guides/certificates", yaml.safe_load(ONE_REGION), "certificates: cert-manager"
        ),
        "cluster-autoscaler": follow("guides/nodes", plain, "autoscaler: cluster-autoscaler", "sparePods"),
        "customize": follow("guides/fleet-configuration", plain, "cost-centre", "$patch"),
        "existing": follow(
            "guides/fleet-configuration",
            edited(plain, "defaults: {monitoring: {prometheus: true}}"),
            "existing:",
            printed_waivers="data-deleted",
        ),
        "checklist": follow(
            "getting-started/production-checklist",
            edited(plain, "defaults: {dwcp: {acp: {nodes: 1}}}"),
            "nodes: 3",
        ),
        "identity": follow(
            "getting-started/providers",
            edited(plain, shown("guides/postgresql", "backups-us-east-1")),
            "identity:",
        ),
        "start-order": follow("guides/vm-failover", with_host, "machines:"),
        "test-failover": follow("guides/vm-test-failover", with_host, "drillDays"),
        "dns": follow("guides/dns", plain, "provider: route53", "healthCheck:"),
        "etcd-permissions": follow("reference/consensus-api", plain, "rights:"),
        "hosts": follow("guides/vm-replication", plain, "dwcpEndpoint", "group: east"),
        "istio": follow("guides/istio", in_europe, "serviceMesh"),
        "istio-rights": follow("guides/istio", in_europe, "rights:", "serviceMesh"),
        "istio-rights-later": follow("guides/istio", in_europe, "serviceMesh", "rights:"),
        "karpenter": follow("guides/nodes", plain, "autoscaler: karpenter", "tolerations"),
        "monitoring": follow(
            "guides/monitoring", plain, "dashboards: {}", "alert-receivers", "podAntiAffinity", "prices:"
        ),
        "retention": follow("guides/vm-retention", with_host, "keepHourly", "quotas:"),
        "secrets": follow("guides/secrets", plain, "aws: {}"),
        "tracing": follow("guides/tracing", plain, "traces: {}", "OTEL_TRACES_SAMPLER"),
    }


def _teams(plain: Fleet) -> dict[str, Procedure]:
    namespace = {
        "manifests/production/shop/namespace.yaml": json.dumps(manifest("Namespace", "shop", namespace=""))
    }
    claim = manifest(
        "PersistentVolumeClaim",
        "uploads",
        "spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}",
    )
    shop = {**namespace, "manifests/production/shop/claim.yaml": json.dumps(claim)}

    web = workload("web", "containers: [{name: web, image: 'registry.example.com/web:1.0.0'}]")
    web["spec"]["selector"] = {"matchLabels": {"app": "web"}}
    web_file = "manifests/production/shop/web.yaml"
    fixed = {**namespace, web_file: json.dumps(merged(web, {"spec": {"replicas": 4}}))}
    scalable = {**namespace, web_file: json.dumps(web)}

    separate = edited(plain, "applications: separate")
    dev = {"dev.yaml": shown("guides/shared-clusters", "environment: dev")}
    dev_shop = {
        **dev,
        "manifests/dev/shop/namespace.yaml": json.dumps(manifest("Namespace", "shop-dev", namespace="")),
    }
    return {
        "remove-data": Procedure(
            page="guides/remove-objects",
            printed_waivers="data-deleted",
            states=[separate] * 3,
            files=[shop, namespace, namespace],
            cleans_up=True,
        ),
        "separate-teams": Procedure(
            page="guides/team-applications",
            printed_waivers="record-dropped",
            states=[plain, separate, separate],
            files=[shop] * 3,
            cleans_up=True,
        ),
        "replicas": Procedure(
            page="guides/argocd",
            states=[separate] * 2,
            files=[fixed, scalable],
            printed_waivers="replicas-reset",
        ),
        "remove-environment": Procedure(
            page="guides/shared-clusters",
            printed_waivers="application-emptied data-deleted",
            states=[separate] * 4,
            files=[{}, dev_shop, dev, {}],
        ),
    }
