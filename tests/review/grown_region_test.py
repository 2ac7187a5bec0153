"""A region that gets a setting later equals one that started with it, or the diff names the difference."""

import json
import re

import pytest
import yaml

from charts_py.contract import clouds, names
from charts_py.contract.manifest import ObjectId
from charts_py.doctor import load_balancers
from charts_py.fleet.read import read_regions
from charts_py.resources import region_layers
from charts_py.resources.dwcp import dwcp
from charts_py.resources.prerequisites import helm
from charts_py.review.model import Effect
from tests.docs.tutorial import merged
from tests.fakes.reviewed_change import manifest, ratings, risks, verdicts
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.kubectl import CommandError, as_list
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.in_process_cli import novacron_output
from tests.repository import ROOT, Repository

FLEET = "fleet/production.yaml"
ENDPOINT = "network: {dwcpEndpoint: 'dwcp.example.com:8888'}"
PRIVATE = "network: {dwcpBalancer: private}"
HOST = "store: {hosts: [{name: kvm-1.example.com, cidrs: [192.0.2.0/24]}]}"
HOST_ANYWHERE = "store: {hosts: [{name: kvm-1.example.com}]}"
MESH = "{serviceMesh: {enabled: true}, addOns: {}}"
API_HOST = "api: {host: api.example.com}"
BACKUP = "backup: {enabled: true, bucket: {name: backups, region: eu-west-1}}"
AUTO_MODE = f"disks: {{driver: {clouds.EKS_AUTO_CSI_DRIVER}}}"
WITHOUT_CLASSES = "{network: {dwcpBalancerClass: null}, serviceMesh: {loadBalancerClass: null}}"
CONTROLLER_CLASS = "service.k8s.aws/nlb"
RELEASED_GATEWAY = ROOT / "tests/released/aws-gateway-3.5.0.yaml"
GATEWAY = ("service", names.DWCP_GATEWAY, "-n", names.NAMESPACE)


def without_nulls(settings):
    if not isinstance(settings, dict):
        return settings
    return {key: without_nulls(value) for key, value in settings.items() if value is not None}


@pytest.fixture
def region_with(tmp_path):
    """Return a function that adds settings to the fleet file of `novacron init`, and reads its region."""
    novacron_output(Repository(root=tmp_path), "init", "--environment", "production", "--provider", "aws")
    starter = yaml.safe_load((tmp_path / FLEET).read_text())
    starter["argocd"] = {"mode": "hub", "repoURL": "https://git.example.com/fleet.git"}

    def read(*settings):
        fleet = starter
        for setting in settings:
            fleet = merged(fleet, {"defaults": yaml.safe_load(setting)})
        (tmp_path / FLEET).write_text(yaml.safe_dump(without_nulls(fleet)))
        return read_regions(tmp_path / "fleet")[0]

    return read


def gateway(region):
    return next(each for each in dwcp.manifests(region) if each["metadata"]["name"] == names.DWCP_GATEWAY)


def layers(region):
    result = {}
    for layer, components in region_layers.manifests(region).items():
        result[f"{region.path}/{layer}"] = [each for objects in components.values() for each in objects]
    return result


@pytest.mark.parametrize(
    ("setting", "expected"),
    [
        ("{}", CONTROLLER_CLASS),
        (AUTO_MODE, "eks.amazonaws.com/nlb"),
        ("provider: gcp", None),
        (WITHOUT_CLASSES, None),
    ],
)
def test_both_gateways_name_their_controller(region_with, setting, expected):
    region = region_with(setting, ENDPOINT, MESH, API_HOST)
    assert gateway(region)["spec"].get("loadBalancerClass") == expected
    assert helm.gateway(region).get("service", {}).get("loadBalancerClass") == expected


def test_istio_gateway_without_a_load_balancer_has_no_class(region_with):
    node_port = "addOns: {istio: {values: {gateway: {service: {type: NodePort}}}}}"
    for region in (region_with(MESH), region_with(MESH, API_HOST, node_port)):
        assert "loadBalancerClass" not in helm.gateway(region)["service"]


def test_diff_names_an_istio_gateway_that_gets_its_class_too_late(region_with):
    def application(*settings):
        values = helm.gateway(region_with(MESH, *settings))
        source = {"repoURL": "https://charts.example", "chart": "gateway", "helm": {"valuesObject": values}}
        return [manifest("Application.argoproj.io", "gateway", {"spec": {"source": source}})]

    without_class = application(WITHOUT_CLASSES, API_HOST)
    assert "warning setting-not-applied" in ratings(application(), without_class)
    assert "danger setting-not-applied" in ratings(without_class, application(API_HOST))
    assert ratings(application(), application(API_HOST)) == {"danger service-exposed"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("start", "change", "expected"),
    [
        ([WITHOUT_CLASSES, PRIVATE], ENDPOINT, "danger setting-not-applied"),
        ([], MESH, "warning setting-not-applied"),
        ([ENDPOINT], PRIVATE, "danger load-balancer-replaced"),
        ([ENDPOINT, "provider: gcp"], PRIVATE, "danger load-balancer-replaced"),
        ([ENDPOINT, "provider: azure"], PRIVATE, "danger load-balancer-replaced"),
        ([ENDPOINT], "network: {dwcpEndpoint: null}", "warning route-removed"),
        (["postgresql: {}"], "postgresql: {volume: {storageClass: fast}}", "warning setting-not-applied"),
        (["postgresql: {}", BACKUP], "postgresql: {rebuilds: 1}", "warning setting-not-applied"),
        (
            ["postgresql: {}", BACKUP],
            "backup: {identity: {postgresql: 'arn:aws:iam::111122223333:role/backups'}}",
            "warning setting-not-applied",
        ),
    ],
)
def test_diff_names_a_change_that_does_not_simply_converge(region_with, start, change, expected):
    assert expected in ratings(layers(region_with(*start)), layers(region_with(*start, change)))


@pytest.mark.slow
def test_advice_for_an_open_gateway_removes_the_danger(region_with):
    before = layers(region_with())
    (risk,) = risks(before, layers(region_with(ENDPOINT, HOST_ANYWHERE)), kind="Service")
    assert "cidrs of every host" in risk.fix and "dwcpBalancer: private" in risk.fix
    for remedy in (HOST, PRIVATE):
        after = layers(region_with(ENDPOINT, HOST_ANYWHERE, remedy))
        assert ratings(before, after, kind="Service") == {"warning service-exposed"}
        (remaining,) = risks(before, after, kind="Service")
        assert "dwcpBalancer" not in remaining.fix
        assert ("cidrs of every host" in remaining.fix) == (remedy == PRIVATE)


@pytest.mark.slow
def test_synth_warns_until_a_private_gateway_has_a_class_setting(region_with, tmp_path):
    repository = Repository(root=tmp_path)
    unchecked = region_with(ENDPOINT, PRIVATE, WITHOUT_CLASSES)
    assert "is public or missing" in novacron_output(repository, "synth")
    checked = region_with(ENDPOINT, PRIVATE, "network: {dwcpBalancerClass: none}")
    assert "is public or missing" not in novacron_output(repository, "synth", "--all-warnings")
    assert gateway(checked) == gateway(unchecked)


# The AWS Load Balancer Controller's webhook, which also runs only for CREATE.
ASSIGN_CLASS = f"""
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {{name: assign-class}}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules: [{{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [services]}}]
  matchConditions:
    - {{name: aws, expression: "'{clouds.AWS_SCHEME}' in object.metadata.?annotations.orValue({{}})"}}
    - {{name: bare, expression: "object.spec.type == 'LoadBalancer' && !has(object.spec.loadBalancerClass)"}}
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: "[JSONPatch{{op: 'add', path: '/spec/loadBalancerClass', value: '{CONTROLLER_CLASS}'}}]"
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {{name: assign-class}}
spec: {{policyName: assign-class}}
"""


@pytest.fixture(scope="module")
def api_server():
    with Supervisor() as supervisor:
        kubectl = start_control_plane(supervisor, start_etcd(supervisor), "lab", controllers=False).kubectl
        for namespace in (names.NAMESPACE, names.SYSTEM_NAMESPACE):
            kubectl("create", "namespace", namespace)
        kubectl.apply(list(yaml.safe_load_all(ASSIGN_CLASS)))
        probe = ("create", "-f", RELEASED_GATEWAY, "--dry-run=server", "-o", "json")
        wait_until("new Services get a class", lambda: CONTROLLER_CLASS in kubectl(*probe), seconds=60)
        yield kubectl


@pytest.fixture
def kubectl(api_server):
    api_server("delete", *GATEWAY, "--ignore-not-found")
    return api_server


def apply(kubectl, objects):
    """Return the stored objects, without the values that differ between any two creations."""
    output = json.loads(kubectl("apply", "--server-side", "-o", "json", "-f", "-", stdin=as_list(objects)))
    stored = {}
    for live in output.get("items", [output]):
        for key in ("uid", "resourceVersion", "creationTimestamp", "generation"):
            live["metadata"].pop(key, None)
        live["metadata"].get("annotations", {}).pop("deprecated.daemonset.template.generation", None)
        if live["kind"] == "Service" and live["spec"]["clusterIP"] != "None":
            for fields in (live["spec"], *live["spec"]["ports"]):
                for key in fields.keys() & {"clusterIP", "clusterIPs", "healthCheckNodePort", "nodePort"}:
                    fields[key] = "allocated"
        stored[ObjectId.of(live)] = live
    return stored


def delete(kubectl, objects):
    kubectl("delete", "--ignore-not-found", "--wait=false", "-f", "-", stdin=as_list(objects))


def assign_address(kubectl):
    status = {"status": {"loadBalancer": {"ingress": [{"hostname": "nlb.example.com"}]}}}
    kubectl("patch", *GATEWAY, "--subresource=status", "-p", json.dumps(status))


def doctor_row(kubectl, region):
    responses = {path: json.loads(kubectl("get", "--raw", path)) for path in load_balancers.paths(region)}
    (row,) = load_balancers.check_load_balancers(region, [gateway(region)], responses)
    return row


@pytest.mark.long(seconds=15)
@pytest.mark.parametrize("cloud", ["{}", AUTO_MODE, "provider: gcp", "provider: azure", "provider: none"])
def test_gateway_converges_when_it_grows_shrinks_and_grows_again(kubectl, region_with, cloud):
    small, large = [gateway(region_with(cloud))], [gateway(region_with(cloud, ENDPOINT, PRIVATE, HOST))]
    started_large = apply(kubectl, large)
    delete(kubectl, large)
    started_small = apply(kubectl, small)

    assert apply(kubectl, large) == started_large
    assign_address(kubectl)
    assert apply(kubectl, small) == started_small
    assert apply(kubectl, large) == started_large


@pytest.mark.long(seconds=15)
@pytest.mark.parametrize("grew", [False, True])
def test_upgrade_leaves_a_released_load_balancer_untouched(kubectl, region_with, grew):
    region = region_with(WITHOUT_CLASSES, ENDPOINT, PRIVATE, HOST_ANYWHERE)
    if grew:
        kubectl.apply([gateway(region_with(WITHOUT_CLASSES))])
    kubectl.apply_files([RELEASED_GATEWAY])
    assign_address(kubectl)
    before = kubectl.get(*GATEWAY)

    kubectl.apply([gateway(region)])
    assert kubectl.get(*GATEWAY) == before
    assert doctor_row(kubectl, region).ok is not grew


@pytest.mark.long(seconds=15)
def test_documented_replacement_repairs_a_gateway_that_grew_without_a_class(kubectl, region_with):
    region = region_with(WITHOUT_CLASSES, ENDPOINT, PRIVATE)
    kubectl.apply([gateway(region_with(WITHOUT_CLASSES))])
    kubectl.apply([gateway(region)])
    assert doctor_row(kubectl, region).found == "no address from the legacy AWS controller"
    assign_address(kubectl)
    assert doctor_row(kubectl, region).found == "internet-facing, although it should be private"
    with pytest.raises(CommandError, match="may not change once set"):
        kubectl.apply([gateway(region_with(ENDPOINT, PRIVATE))])

    guide = (ROOT / clouds.LOAD_BALANCER_GUIDE).read_text().partition("## Replace")[2]
    deletion, waiting = re.findall(r"```bash\n(.*?)```", guide, re.DOTALL)
    kubectl.shell(deletion)
    kubectl.apply([gateway(region)])
    assign_address(kubectl)
    variables = deletion.splitlines()[0]
    assert "nlb.example.com" in kubectl.shell(f"set -e\n{variables}\n{waiting}")
    assert doctor_row(kubectl, region).found == CONTROLLER_CLASS


def objects_with_immutable_fields(region):
    kinds = ("Service", "Deployment", "DaemonSet", "StatefulSet", "StorageClass", "PriorityClass")
    kinds += ("RoleBinding", "ClusterRoleBinding")
    result = []
    for objects in layers(region).values():
        for each in objects:
            namespace = each["metadata"].get("namespace")
            if each["kind"] in kinds and namespace in (None, names.NAMESPACE, names.SYSTEM_NAMESPACE):
                result.append(each)
    return result


GROWTH = [
    "{addOns: {}, monitoring: {prometheus: true}, dashboards: {}}",
    BACKUP,
    "security: {certificates: cert-manager, issuer: {name: ca}}",
    "{dwcp: {acp: {nodes: 3}}, consensus: {storeLimit: 1Gi}}",
    ENDPOINT,
    HOST,
    MESH,
    API_HOST,
    "{postgresql: {}, redis: {}}",
    "agent: {volume: {size: 10Gi, nodeDisk: null}}",
]


@pytest.mark.long(seconds=30)
def test_region_that_grew_step_by_step_equals_one_that_started_complete(kubectl, region_with):
    for count in range(len(GROWTH) + 1):
        objects = objects_with_immutable_fields(region_with(*GROWTH[:count]))
        grown = apply(kubectl, objects)
    delete(kubectl, objects)
    started = apply(kubectl, objects)
    delete(kubectl, objects)
    assert grown == started


@pytest.mark.long(seconds=15)
@pytest.mark.parametrize(
    "change",
    [
        "store: {fileSystem: ext4}",
        "consensus: {volume: {storageClass: fast}}",
        "consensus: {volume: {size: 50Gi}}",
        "disks: {type: io2}",
        "provider: none",
        AUTO_MODE,
        WITHOUT_CLASSES,
    ],
)
def test_diff_predicts_each_object_that_refuses_a_change(kubectl, region_with, change):
    start = (ENDPOINT, "kubernetes: '1.34'")
    before, after = region_with(*start), region_with(*start, change)
    old, new = objects_with_immutable_fields(before), objects_with_immutable_fields(after)
    kubectl.apply(old)
    errors = kubectl.error_output("apply", "--server-side", "-f", "-", stdin=as_list(new))
    delete(kubectl, [*old, *new])

    predicted = verdicts(layers(before), layers(after))
    refused = sorted(each.object.name for each in predicted if each.effect is Effect.REFUSED)
    assert refused and refused == sorted(re.findall(r'"([\w-]+)" is invalid', errors))
