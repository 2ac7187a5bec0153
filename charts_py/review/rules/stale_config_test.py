"""A changed ConfigMap or Secret names the workloads that keep its old value."""

import pytest

from tests.fakes.reviewed_change import manifest, ratings, risks, workload

OLD, NEW = (manifest("ConfigMap", "settings", f"data: {{mode: {mode}, size: small}}") for mode in "ab")
ENV_FROM = "containers: [{name: a, envFrom: [{configMapRef: {name: settings, optional: true}}]}]"
WARNING, NOTICE = {"warning old-config-in-use"}, {"notice old-config-in-use"}


def variable(key, source="configMapKeyRef"):
    return f"containers: [{{name: a, env: [{{valueFrom: {{{source}: {{name: settings, key: {key}}}}}}}]}}]"


def mounted(mount="", source="configMap: {name: settings}", containers="containers"):
    return f"{{volumes: [{{name: v, {source}}}], {containers}: [{{volumeMounts: [{{name: v, {mount}}}]}}]}}"


@pytest.mark.parametrize(
    ("reader", "expected"),
    [
        (workload("web", ENV_FROM), WARNING),
        (workload("web", variable("mode"), "StatefulSet.apps"), WARNING),
        (workload("web", mounted("subPath: mode")), WARNING),
        (workload("web", mounted(containers="initContainers")), WARNING),
        (workload("web", mounted()), NOTICE),
        (workload("web", mounted(source="projected: {sources: [{configMap: {name: settings}}]}")), NOTICE),
        (workload("web", variable("size")), set()),
        (workload("web", mounted("subPath: size")), set()),
        (
            workload("web", mounted(source="configMap: {name: settings, items: [{key: size, path: a}]}")),
            set(),
        ),
        (workload("web", variable("mode", "secretKeyRef")), set()),
        (workload("web", ENV_FROM, namespace="other"), set()),
        (workload("web", ENV_FROM, "Job.batch"), set()),
        (workload("web", ENV_FROM, annotations={"reloader.stakater.com/auto": "true"}), set()),
    ],
)
def test_workload_is_reported_if_its_running_pods_read_a_changed_key(reader, expected):
    assert ratings([OLD, reader], [NEW, reader]) == expected


def test_risk_names_the_workloads_that_do_not_restart_and_offers_the_checksum():
    web, worker = workload("web", ENV_FROM), workload("worker", ENV_FROM)
    restarted = workload("worker", f"{ENV_FROM}\nserviceAccountName: other")
    (risk,) = risks([OLD, web, worker], [NEW, web, restarted, workload("new", ENV_FROM)])
    assert risk.problem == "the running pods of Deployment.apps shop/web keep the old value"
    assert "novacron.io/restart-on-config-change" in risk.fix


@pytest.mark.parametrize(
    ("kind", "body"),
    [
        ("Secret", "stringData: {mode: 'ENC[VALUE]'}"),
        ("SealedSecret.bitnami.com", "spec: {encryptedData: {mode: VALUE}}"),
        ("ExternalSecret.external-secrets.io", "spec: {data: [{secretKey: mode, remoteRef: {key: VALUE}}]}"),
    ],
)
def test_changed_secret_is_reported_whichever_object_defines_it(kind, body):
    reader = workload("web", variable("mode", "secretKeyRef"))
    old, new = (manifest(kind, "settings", body.replace("VALUE", value)) for value in "ab")
    new_entry = {"warning secret-source-changed"} if kind.startswith("ExternalSecret") else set()
    assert ratings([old, reader], [new, reader]) == WARNING | new_entry


def test_new_label_changes_no_value():
    reader = workload("web", ENV_FROM)
    assert not ratings(
        [OLD, reader], [manifest("ConfigMap", "settings", {"data": OLD["data"]}, labels={"a": "b"}), reader]
    )


@pytest.mark.parametrize(
    ("kind", "command"),
    [
        ("Deployment.apps", "kubectl rollout restart"),
        ("Rollout.argoproj.io", "kubectl argo rollouts restart"),
    ],
)
def test_fix_names_the_command_that_can_restart_the_workload(kind, command):
    reader = workload("web", ENV_FROM, kind)
    (risk,) = risks([OLD, reader], [NEW, reader])
    assert risk.fix.startswith(f"restart them after the sync with {command}")
