"""How `novacron diff` rates an edit of each fleet setting that controls access."""

import json
from typing import NamedTuple

import pytest
import yaml

from tests.docs.fleet_edits import ONE_REGION, edited
from tests.in_process_cli import novacron_output
from tests.repository import git
from tests.review.small_fleet import SmallFleet, all_risks, risks

OFF = "danger access-control-weakened"
WIDER = "warning access-control-weakened"

CERTIFICATES = "defaults: {security: {certificates: cert-manager, issuer: {name: ca}}}"
SSO = "api: {signOn: {proxy: sso, readers: [staff], admins: [on-call]}}"
OLD_API = "version: 3.7.0"
RIGHTS = "consensus: {rights: [{name: shop, prefix: shop/, may: read}]}"
MESH = "serviceMesh: {enabled: true}"
MESH_RIGHTS = "consensus: {rights: [{name: web, namespace: shop, prefix: shop/}]}"
KUBE_API = "network: {kubeApiCIDRs: [10.0.0.0/16]}"
ENDPOINT = "network: {dwcpEndpoint: 'us.example.com:8888', dwcpCIDRs: [203.0.113.0/24]}"
PEER = "[{name: eu-west-1, network: {dwcpEndpoint: 'eu.example.com:8888', dwcpCIDRs: [198.51.100.0/24]}}]"
HOST = "store: {hosts: [{name: kvm.example.com, cidrs: [10.0.0.0/24]}]}"
FEDERATION = "{defaults: {federation: {karmada: karmada}}, regions: [{name: eu-west-1}]}"
POLICY = "imagePolicy: {registries: [r.example.com/team]}"
PINS = {key: {"digest": "sha256:" + "a" * 64} for key in ("api", "consensus", "dwcpNetwork", "operator")}
PINNED = json.dumps({"images": {"registry": "r.example.com/team", **PINS}})
LAYER = "argocd: {layers: {dwcp: {namespaces: [novacron]}}}"
SSO_PATCH = """
patches:
  Deployment/novacron-api:
    spec: {template: {spec: {containers: [{name: api, env: [{name: NOVACRON_SIGN_ON, $patch: delete}]}]}}}
"""
COMPUTED_REGISTRIES = """
imagePolicy: {registries: [r.example.com/team]}
patches:
  ValidatingAdmissionPolicy/novacron-images:
    spec: {variables: [{name: registries, expression: "['r.example.com/team'] + ['docker.io']"}]}
"""


class Edit(NamedTuple):
    expected: str = ""
    old: str = "{}"
    new: str = "{}"
    unchanged: str = "{}"


WEAKENING = {
    "signOn removed": Edit(f"{OFF} NovaCronRegion", SSO, unchanged=OLD_API),
    "signOn for another token": Edit(f"{OFF} NovaCronRegion", SSO, SSO.replace("sso", "other"), OLD_API),
    "signOn removed with a new strategy": Edit(
        f"{OFF} NovaCronRegion",
        SSO,
        "api: {strategy: blueGreen}",
        f"{{{OLD_API}, defaults: {{monitoring: {{prometheus: true}}}}}}",
    ),
    "signOn removed in a federation": Edit(
        f"{OFF} NovaCronRegion", f"[{{name: eu-west-1, {SSO}}}]", unchanged=f"{{{OLD_API}, {FEDERATION[1:]}"
    ),
    "signOn patched away": Edit(
        f"{OFF} Deployment", new=SSO_PATCH, unchanged=f"{{{OLD_API}, defaults: {{{SSO}}}}}"
    ),
    "more admins": Edit(f"{WIDER} NovaCronRegion", SSO, SSO.replace("on-call", "staff")),
    "more readers": Edit(f"{WIDER} NovaCronRegion", SSO, SSO.replace("staff", "guests")),
    "rights replaced by plainKeys": Edit(f"{OFF} StatefulSet", RIGHTS, "consensus: {plainKeys: true}"),
    "right for another namespace": Edit(
        f"{WIDER} StatefulSet", MESH_RIGHTS, MESH_RIGHTS.replace("namespace: shop", "namespace: other"), MESH
    ),
    "first right": Edit(f"{WIDER} StatefulSet", new=RIGHTS),
    "right to write": Edit(f"{WIDER} StatefulSet", RIGHTS, RIGHTS.replace("read", "write")),
    "right to more keys": Edit(f"{WIDER} StatefulSet", RIGHTS, RIGHTS.replace("shop/", "s")),
    "plainKeys": Edit(f"{OFF} StatefulSet", new="consensus: {plainKeys: true}"),
    "mesh disabled": Edit("danger mtls-optional PeerAuthentication", MESH),
    "imagePolicy removed": Edit(
        "danger admission-weakened ValidatingAdmissionPolicy", POLICY, unchanged=PINNED
    ),
    "more registries": Edit(
        f"{WIDER} ValidatingAdmissionPolicy", POLICY, POLICY.replace("/team", ""), PINNED
    ),
    "computed registries": Edit(
        "warning not-evaluated ValidatingAdmissionPolicy", POLICY, COMPUTED_REGISTRIES, PINNED
    ),
    "signOn that is not JSON": Edit(
        "danger not-evaluated Deployment",
        new=SSO_PATCH.replace("$patch: delete", "value: '{proxy'"),
        unchanged=SSO,
    ),
    "signOn that was in a Secret": Edit(
        "warning not-evaluated Deployment",
        old=SSO_PATCH.replace(
            "$patch: delete", "valueFrom: {secretKeyRef: {name: a, key: b, optional: true}}"
        ),
    ),
    "kubeApiCIDRs removed": Edit(f"{OFF} NovaCronRegion", KUBE_API),
    "wider kubeApiCIDRs": Edit(f"{WIDER} NovaCronRegion", KUBE_API, KUBE_API.replace("/16", "/8")),
    "apiCIDRs in halves": Edit(f"{OFF} NovaCronRegion", new="network: {apiCIDRs: [0.0.0.0/1, 128.0.0.0/1]}"),
    "dnsCIDRs opened": Edit(f"{OFF} NovaCronRegion", new="network: {dnsCIDRs: ['::/0']}"),
    "dnsAnywhere": Edit(f"{OFF} NovaCronRegion", new="network: {dnsAnywhere: true}"),
    "dwcpCIDRs removed": Edit(
        "danger service-open-to-all Service", PEER, PEER.replace("198.51.100.0/24", ""), ENDPOINT
    ),
    "first host without cidrs": Edit(
        "danger service-open-to-all Service", new=HOST.replace("10.0.0.0/24", ""), unchanged=ENDPOINT
    ),
    "public load balancer": Edit(
        "danger service-open-to-all Service", "network: {dwcpBalancer: private}", unchanged=ENDPOINT
    ),
    "hostNetwork": Edit("danger pod-nearer-to-node DaemonSet", new="dwcp: {networking: {hostNetwork: true}}"),
    "breakGlass": Edit("danger more-subjects ClusterRoleBinding", new="access: {breakGlass: [staff]}"),
    "operators": Edit("warning more-subjects RoleBinding", new="access: {operators: [staff]}"),
    "namespaces removed": Edit(OFF, LAYER),
    "more namespaces": Edit(WIDER, LAYER, LAYER.replace("novacron", "novacron, shop")),
    "project": Edit(OFF, new="argocd: {project: default}"),
}
HARMLESS = {
    "controls added": Edit(new="\n".join([SSO, KUBE_API])),
    "signOn removed where the API refuses the proxy": Edit(old=SSO, unchanged="version: 4.0.0"),
    "admin becomes reader": Edit(old=SSO, new="api: {signOn: {proxy: sso, readers: [on-call]}}"),
    "narrower right": Edit(old=RIGHTS.replace("read", "write"), new=RIGHTS.replace("shop/", "shop/a")),
    "last right removed": Edit(old=RIGHTS, new="consensus: {rights: []}"),
    "mesh with rights": Edit(new=MESH, unchanged=MESH_RIGHTS),
    "rights removed": Edit(old=RIGHTS),
    "mesh without rights": Edit(new=MESH),
    "fewer registries": Edit(old=POLICY.replace("/team", ""), new=POLICY, unchanged=PINNED),
    "last peer removed": Edit(old=PEER, unchanged=ENDPOINT),
    "first peer added": Edit(new=PEER, unchanged=ENDPOINT),
    "signOn moves to Karmada": Edit(new=FEDERATION, unchanged=SSO),
}


def fleet_with(*excerpts):
    return edited(yaml.safe_load(ONE_REGION), CERTIFICATES, *excerpts)


def diff(root, old, new):
    fleet = SmallFleet(root=root)
    git(root, "init", "-qb", "main")
    for settings in (old, new):
        fleet.write({"fleet/production.yaml": json.dumps(settings), ".gitignore": ".novacron\n"})
        novacron_output(fleet, "synth")
        fleet.commit()
    return json.loads(novacron_output(fleet, "diff", "HEAD^", "--json", "--synth-check", "success"))


def ratings(root, edit):
    return risks(diff(root, fleet_with(edit.unchanged, edit.old), fleet_with(edit.unchanged, edit.new)))


@pytest.mark.slow
@pytest.mark.parametrize("edit", WEAKENING.values(), ids=WEAKENING)
def test_weakened_access_control_is_reported_once(edit, tmp_path):
    reported = ratings(tmp_path, edit)
    assert edit.expected in reported
    assert not [other for other in reported - {edit.expected} if other.startswith((OFF, WIDER))]


@pytest.mark.slow
@pytest.mark.parametrize("edit", HARMLESS.values(), ids=HARMLESS)
def test_edit_that_keeps_the_access_controls_is_not_reported(edit, tmp_path):
    assert not [risk for risk in ratings(tmp_path, edit) if risk.startswith((OFF, WIDER, "danger service-"))]


@pytest.mark.slow
def test_renaming_a_region_does_not_hide_its_lost_controls(tmp_path):
    renamed = {**fleet_with(OLD_API), "regions": [{"name": "virginia", "cluster": "us-east-1"}]}
    report = diff(tmp_path, fleet_with(SSO, KUBE_API, OLD_API), renamed)

    dangers = [risk["consequence"].split()[0] for risk in all_risks(report) if risk["severity"] == "danger"]
    assert sorted(dangers) == ["api.signOn", "network.kubeApiCIDRs"]


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["hub", "per-cluster", "none"])
def test_new_region_is_not_compared_with_one_removed_from_another_cluster(mode, tmp_path):
    argocd = f"argocd: {{mode: {mode}}}"
    replaced = {**fleet_with(argocd), "regions": [{"name": "virginia"}]}
    assert f"{OFF} NovaCronRegion" not in risks(diff(tmp_path, fleet_with(argocd, SSO), replaced))
