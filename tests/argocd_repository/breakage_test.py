"""The diff reports the findings that a change introduces, at the object that causes them."""

import json

import pytest
import yaml

from charts_py.argocd_repository.breakage import neighbors
from charts_py.contract.finding import Finding
from charts_py.contract.risks import RiskRule
from tests.argocd_repository.manifests import URL, application, crd, deployment, volume
from tests.fakes.reviewed_change import manifest
from tests.repository import git

pytestmark = pytest.mark.slow

RULES = ("reference-broken", "object-refused", "finding-introduced")
SECRET = manifest("ExternalSecret.external-secrets.io", "api", "spec: {dataFrom: [extract: {key: api}]}")
READS_SECRET = "envFrom: [secretRef: {name: api}]"
READS_KEY = "env: [{name: MODE, valueFrom: {configMapKeyRef: {name: settings, key: mode}}}]"
HTTP = "ports: [{name: http, containerPort: 80}]"
POSTGRESQL = manifest("Cluster.postgresql.cnpg.io", "db", "spec: {instances: 1}")
WIDGET = manifest("Widget.example.com", "blue", "spec: {size: 1}")


def web(container="{}", replicas=2, **options):
    workload = deployment(replicas, **options)
    workload["spec"]["template"]["spec"]["containers"][0] |= yaml.safe_load(container)
    return workload


def service(app="web", port="http"):
    return manifest(
        "Service", "web", {"spec": {"selector": {"app": app}, "ports": [{"port": 80, "targetPort": port}]}}
    )


def settings(key):
    return manifest("ConfigMap", "settings", {"data": {key: "fast"}})


def mounted_file(key, name="settings"):
    workload = web("volumeMounts: [{name: files, mountPath: /etc/mode, subPath: mode}]")
    workload["spec"]["template"]["spec"]["volumes"] = [{"name": "files", "configMap": {"name": name}}]
    return [workload, manifest("ConfigMap", name, {"data": {key: "fast"}})]


def widgets(**version):
    definition = crd()
    definition["spec"]["versions"][0] |= version
    return definition


def risks(report, rules=RULES):
    reported = set()
    for verdict in report["verdicts"]:
        kind = verdict["object"].split()[0].partition(".")[0]
        reported |= {
            f"{risk['severity']} {risk['rule']} {kind}" for risk in verdict["risks"] if risk["rule"] in rules
        }
    return reported


def compare(repository, before, after, **options):
    files = {"out/app.yaml": application(**options), "out/shop/all.yaml": before}
    return repository.diff(files, {"out/shop/all.yaml": after})


def worker(app, term="podAffinity"):
    selector = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
    result = web(name="worker")
    result["spec"]["selector"]["matchLabels"] = result["spec"]["template"]["metadata"]["labels"] = {"a": "b"}
    affinity = {term: {"requiredDuringSchedulingIgnoredDuringExecution": [selector]}}
    result["spec"]["template"]["spec"]["affinity"] = affinity
    return result


def store(*namespaces):
    spec = {"conditions": [{"namespaces": list(namespaces)}], "provider": {"fake": {"data": []}}}
    return manifest("ClusterSecretStore.external-secrets.io", "vault", {"spec": spec}, namespace="")


STORED = manifest(
    "ExternalSecret.external-secrets.io",
    "api",
    "spec: {secretStoreRef: {kind: ClusterSecretStore, name: vault}, dataFrom: [extract: {key: api}]}",
)
READER = web(READS_SECRET)
CERTIFICATE = manifest("Certificate.cert-manager.io", "api", "spec: {secretName: api}")
MERGED = manifest(
    "ExternalSecret.external-secrets.io", "more", "spec: {target: {name: api, creationPolicy: Merge}}"
)


def knative(pod):
    spec = {"containers": [{"image": "web:1.0"}], **yaml.safe_load(pod)}
    return manifest("Service.serving.knative.dev", "hello", {"spec": {"template": {"spec": spec}}})


KNATIVE_READER = knative("volumes: [{name: a, secret: {secretName: api}}]")
CASES = {
    **{
        f"unknown-kind-names-missing-{name}": (
            [knative("{}")],
            [knative(pod)],
            "warning finding-introduced Service",
        )
        for name, pod in {
            "config-map": "volumes: [{name: a, configMap: {name: b}}]",
            "claim": "volumes: [{name: a, persistentVolumeClaim: {claimName: b}}]",
            "account": "serviceAccountName: b",
        }.items()
    },
    "unknown-kind-loses-its-secret": (
        [KNATIVE_READER, SECRET],
        [KNATIVE_READER],
        "warning reference-broken ExternalSecret",
    ),
    "unknown-kind-gets-no-other-pod-rule": (
        [knative("{}")],
        [knative("containers: [volumeMounts: [{name: injected, mountPath: /a}]]")],
        None,
    ),
    "removed-secret": ([READER, SECRET], [READER], "danger reference-broken ExternalSecret"),
    "removed-with-its-reference": ([READER, SECRET], [web()], None),
    "secret-never-in-git": ([READER], [web(READS_SECRET, 3)], None),
    "second-reader-of-outside-secret": ([READER], [READER, web(READS_SECRET, name="b")], None),
    "switch-to-outside-secret": (
        [READER, SECRET],
        [web("envFrom: [secretRef: {name: b}]")],
        "warning finding-introduced Deployment",
    ),
    "known-operator-takes-over": (
        [READER, SECRET],
        [READER, manifest("OnePasswordItem.onepassword.com", "api")],
        None,
    ),
    "unknown-operator-may-take-over": (
        [READER, SECRET],
        [READER, manifest("Password.example.org", "api")],
        "warning reference-broken ExternalSecret",
    ),
    "namesake-in-other-namespace": (
        [READER, SECRET],
        [READER, manifest("Secret", "api", namespace="default")],
        "danger reference-broken ExternalSecret",
    ),
    "secret-outlives-certificate": ([READER, CERTIFICATE], [READER], "warning reference-broken Certificate"),
    "merged-secret": ([READER, SECRET], [READER, SECRET, MERGED], None),
    "removed-database": (
        [POSTGRESQL, web("envFrom: [secretRef: {name: db-app}]")],
        [web("envFrom: [secretRef: {name: db-app}]")],
        "danger reference-broken Cluster",
    ),
    "renamed-key-beside-other-edit": (
        [web(READS_KEY), settings("mode")],
        [web(READS_KEY, 3), settings("speed")],
        "danger reference-broken ConfigMap",
    ),
    "key-that-git-lacks": (
        [web(), settings("speed")],
        [web(READS_KEY), settings("speed")],
        "danger reference-broken Deployment",
    ),
    "renamed-file": (mounted_file("mode"), mounted_file("speed"), "danger reference-broken ConfigMap"),
    "old-fault-with-new-hash": (mounted_file("a", "c-2b4c5d6f7g"), mounted_file("a", "c-8h9kmt2b4c"), None),
    "spec-under-metadata": (
        [WIDGET],
        [manifest("Widget.example.com", "blue", spec={"size": 1})],
        "warning finding-introduced Widget",
    ),
    "misspelled-name": (
        [web(READS_KEY), settings("mode")],
        [web(READS_KEY.replace("settings", "setings")), settings("mode")],
        "danger reference-broken Deployment",
    ),
    "misspelled-selector": (
        [web(HTTP), service()],
        [web(HTTP), service("wbe")],
        "danger reference-broken Service",
    ),
    "selector-never-matched": ([service("a")], [service("b")], "warning finding-introduced Service"),
    "renamed-port": (
        [web(HTTP), service()],
        [web(HTTP.replace("http", "main")), service()],
        "danger reference-broken Deployment",
    ),
    "undeclared-port-number": ([web()], [web(), service(port=8080)], None),
    "other-port-is-declared": (
        [web(HTTP)],
        [web(HTTP), service(port=8080)],
        "warning finding-introduced Service",
    ),
    "affinity-stops-matching": (
        [web(), worker("web")],
        [web(), worker("wbe")],
        "danger reference-broken Deployment",
    ),
    "affinity-never-matched": ([web()], [web(), worker("wbe")], "warning finding-introduced Deployment"),
    "affinity-without-other-pods": ([SECRET], [SECRET, worker("wbe")], None),
    "anti-affinity-stops-matching": (
        [web(), worker("web", "podAntiAffinity")],
        [web(), worker("wbe", "podAntiAffinity")],
        None,
    ),
    "store-admits-the-namespace": ([store("shop")], [store("shop"), STORED], None),
    "store-never-admitted": ([store("a")], [store("a"), STORED], "warning finding-introduced ExternalSecret"),
    "store-stops-admitting": (
        [store("a", "shop"), STORED],
        [store("a"), STORED],
        "danger reference-broken ClusterSecretStore",
    ),
    "unserved-version": (
        [crd(), WIDGET],
        [widgets(name="v2"), WIDGET],
        "danger object-refused CustomResourceDefinition",
    ),
    "wrong-type": ([web()], [web("args: 5")], "danger object-refused Deployment"),
    "already-invalid": ([web("args: 5")], [web("args: 5", 3)], None),
    "unknown-field-is-dropped": ([web()], [web("color: red")], "warning finding-introduced Deployment"),
    "malformed-image": ([web()], [web("image: 'web:'")], "danger object-refused Deployment"),
    "registry-with-port": ([web()], [web("image: Registry.local:5000/a__b/web:V1_2")], None),
}


@pytest.mark.parametrize("case", CASES)
def test_change_has_exactly_the_expected_finding(repository, case):
    before, after, expected = CASES[case]
    assert risks(compare(repository, before, after)) == {expected} - {None}


@pytest.mark.parametrize(
    ("old", "new", "is_new"),
    [
        ("env: [{name: A}, {name: A}]", "env: [{name: B}, {name: A}, {name: A, value: x}]", False),
        ("env: [{name: A}, {name: A}]", "env: [{name: A}, {name: A}, {name: B}, {name: B}]", True),
        ("imagePullPolicy: Rarely", "imagePullPolicy: Often", True),
        (
            "resources: {limits: {cpu: 1}, requests: {cpu: 3}}",
            "resources: {limits: {cpu: 1}, requests: {cpu: 2}}",
            False,
        ),
    ],
)
def test_fault_at_a_field_that_already_failed_is_new_only_if_its_value_is(repository, old, new, is_new):
    assert bool(risks(compare(repository, [web(old)], [web(new)]))) is is_new


def test_secret_that_is_not_pruned_breaks_nothing(repository):
    assert not risks(compare(repository, [READER, SECRET], [READER], policy={"automated": {}}))


def test_server_side_apply_refuses_an_unknown_field(repository):
    report = compare(
        repository, [web()], [web("color: red")], policy={"syncOptions": ["ServerSideApply=true"]}
    )
    assert risks(report) == {"danger object-refused Deployment"}


def project(**spec):
    return {**application(name="default"), "kind": "AppProject", "spec": spec}


@pytest.mark.parametrize(
    ("spec", "is_refused"),
    [
        ({"destinations": [{"server": "*"}]}, True),
        ({"sourceRepos": ["https://example.com/other"]}, True),
        ({"namespaceResourceBlacklist": [{"group": "apps", "kind": "*"}]}, True),
        ({"sourceRepos": ["https://example.com/Team/config"]}, False),
        ({"sourceRepos": ["https://**", "!https://example.com/**"]}, True),
        ({"destinations": [{"server": "*", "namespace": "!shop"}]}, True),
        ({"destinations": [{"server": "*", "namespace": "!kube-system"}]}, False),
        ({}, False),
    ],
)
def test_project_that_stops_allowing_an_application_is_a_danger(repository, spec, is_refused):
    repository.write({"out/project.yaml": project(destinations=[{"server": "*", "namespace": "*"}])})
    report = repository.diff(
        {"out/app.yaml": application(), "out/shop/web.yaml": web()}, {"out/project.yaml": project(**spec)}
    )
    assert list(risks(report, (*RULES, "more-rights"))) == ["danger object-refused AppProject"] * is_refused


def test_new_object_that_its_project_forbids_is_the_cause(repository):
    destinations = [{"server": "*", "namespace": "!kube-system"}]
    repository.write({"out/project.yaml": project(clusterResourceWhitelist=[], destinations=destinations)})
    assert risks(compare(repository, [web()], [web(), crd()])) == {
        "danger object-refused CustomResourceDefinition"
    }


def test_refusal_that_a_global_project_may_prevent_is_a_warning(repository):
    data = {"globalProjects": "- projectName: common\n"}
    config = manifest("ConfigMap", "argocd-cm", {"data": data}, "argocd")
    repository.write({"out/project.yaml": project(clusterResourceWhitelist=[]), "out/config.yaml": config})
    assert risks(compare(repository, [web()], [web(), crd()])) == {
        "warning finding-introduced CustomResourceDefinition"
    }


@pytest.mark.parametrize(
    ("defined", "old", "is_reported"),
    [([project()], "default", True), ([], "default", False), ([project()], "taem", False)],
)
def test_undefined_project_is_a_warning_if_git_defines_others(repository, defined, old, is_reported):
    def member(project_name, name):
        result = application(f"out/{name}", name=name)
        result["spec"]["project"] = project_name
        return result

    before = {"out/app.yaml": [*defined, member(old, "shop")], "out/shop/web.yaml": web()}
    report = repository.diff(before, {"out/blog.yaml": member("taem", "blog"), "out/blog/a.yaml": volume()})
    assert list(risks(report)) == ["warning finding-introduced Application"] * is_reported


@pytest.mark.parametrize(
    ("edit", "expected"),
    [
        ({"out/app.yaml": application("out/shpo")}, "danger object-refused Application"),
        ({"out/shop/web.yaml": None}, "warning finding-introduced Deployment"),
    ],
)
def test_missing_directory_is_a_danger_unless_its_application_may_be_unused(repository, edit, expected):
    files = {"out/app.yaml": application(), "out/shop/web.yaml": web()}
    git(repository.root, "init", "--quiet")
    git(repository.root, "remote", "add", "origin", URL)
    assert risks(repository.diff(files, edit)) == {expected}


def test_deleted_project_that_an_application_still_uses_is_a_danger(repository):
    member = application("out/blog", name="blog")
    member["spec"]["project"] = "team"
    member["spec"]["destination"]["name"] = "in-cluster"
    team = {**project(), "metadata": {"name": "team", "namespace": "argocd"}}
    repository.write({"out/blog/web.yaml": web()})
    report = compare(repository, [team, member], [member], cluster="in-cluster")
    assert risks(report) == {"danger reference-broken AppProject"}


def chart(name, template, **options):
    return {
        f"out/{name}.yaml": application(f"out/{name}", name=name, **options),
        f"out/{name}/Chart.yaml": {"apiVersion": "v2", "name": name, "version": "1.0.0"},
        f"out/{name}/templates/all.yaml": template,
    }


def omissions(report):
    return "".join(note for note in report["notes"] if "unchanged Applications" in note)


def test_chart_that_names_a_removed_secret_is_rendered_before_the_limit(repository, tools, monkeypatch):
    monkeypatch.setattr(neighbors, "MAX_RENDERED_SOURCES", 1)
    repository.write(
        chart("blog", web(name="blog")) | chart("reader", READER) | chart("copy", READER, cluster="us")
    )
    report = compare(repository, [SECRET, settings("a")], [settings("a")])
    assert risks(report) == {"danger reference-broken ExternalSecret"}
    assert "at most 1 sources: blog." in omissions(report)


@pytest.mark.parametrize(
    ("provided", "expected"), [("api", set()), ("other", {"warning finding-introduced Deployment"})]
)
def test_new_reference_is_checked_although_sources_exceed_the_limit(
    repository, tools, monkeypatch, provided, expected
):
    monkeypatch.setattr(neighbors, "MAX_RENDERED_SOURCES", 1)
    repository.write(chart("blog", settings("a")) | chart("secrets", manifest("Secret", provided)))
    assert risks(compare(repository, [web()], [READER])) == expected


@pytest.mark.parametrize(
    ("key", "expected"),
    [("database", {"warning finding-introduced Deployment"}), ("targetNamespace", set()), ("name", set())],
)
def test_new_namespace_counts_as_existing_only_if_git_named_it_as_a_namespace(repository, key, expected):
    config = manifest("ConfigMap", "settings", {"data": {key: "blog"}})
    assert risks(compare(repository, [config], [config, web(namespace="blog")])) == expected


@pytest.mark.parametrize("account", ["robot", "other"])
def test_subject_is_reported_despite_an_unread_source_if_git_defines_it_elsewhere(repository, account):
    fields = {
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": "view"},
        "subjects": [{"kind": "ServiceAccount", "name": "robot", "namespace": "shop"}],
    }
    binding = manifest("RoleBinding.rbac.authorization.k8s.io", "robot", fields)
    defined = manifest("ServiceAccount", account, namespace="default")
    repository.write(REMOTE)
    report = compare(repository, [defined], [defined, binding])
    assert ("if you mean ServiceAccount default/robot" in json.dumps(report)) is (account == "robot")


@pytest.mark.parametrize(
    ("namespace", "server", "is_reported"),
    [
        ("argocd", "https://kubernetes.default.svc", False),
        ("argocd", "in-cluster", True),
        ("shop", "https://kubernetes.default.svc", True),
    ],
)
def test_new_application_that_argo_cd_is_unlikely_to_sync_is_a_warning(
    repository, namespace, server, is_reported
):
    blog = application("out/blog", name="blog")
    blog["metadata"]["namespace"] = namespace
    blog["spec"]["destination"] = {"server": server, "namespace": "default"}
    before = {"out/app.yaml": application(), "out/shop/web.yaml": web()}
    report = repository.diff(before, {"out/blog.yaml": blog, "out/blog/a.yaml": settings("a")})
    assert list(risks(report)) == ["warning finding-introduced Application"] * is_reported


REMOTE = {
    "out/remote.yaml": application(
        "", name="remote", chart="web", repoURL="https://charts.example.com", targetRevision="1.0.0"
    )
}


def test_source_that_cannot_be_rendered_is_named_and_prevents_a_danger(repository):
    repository.write(REMOTE)
    report = compare(repository, [web(HTTP), service()], [web(HTTP), service("remote")])
    assert risks(report) == {"warning reference-broken Service"}
    assert omissions(report).endswith("could not be rendered: remote.")


@pytest.mark.parametrize("remaining", [{}, {"annotations": {"team": "shop"}}])
@pytest.mark.parametrize("has_certificate", [False, True])
def test_ingress_that_stops_requesting_a_certificate_finds_one_in_another_source(
    repository, tools, remaining, has_certificate
):
    spec = "spec: {tls: [secretName: api], rules: [host: shop.example.com]}"
    annotations = {"team": "shop", "cert-manager.io/cluster-issuer": "public"}
    before = manifest("Ingress.networking.k8s.io", "web", spec, annotations=annotations)
    after = manifest("Ingress.networking.k8s.io", "web", spec, **remaining)
    repository.write(chart("certificates", CERTIFICATE if has_certificate else settings("a")))
    expected = set() if has_certificate else {"warning finding-introduced Ingress"}
    assert risks(compare(repository, [before], [after])) == expected


@pytest.mark.parametrize(
    ("name", "expected"), [("public", set()), ("pubilc", {"warning finding-introduced Ingress"})]
)
def test_issuer_in_an_annotation_is_looked_up_in_other_sources(repository, tools, name, expected):
    def ingress(issuer_name):
        annotations = {"cert-manager.io/cluster-issuer": issuer_name}
        spec = "spec: {rules: [host: shop.example.com]}"
        return manifest("Ingress.networking.k8s.io", "web", spec, annotations=annotations)

    issuer = manifest("ClusterIssuer.cert-manager.io", "public", "spec: {selfSigned: {}}", namespace="")
    repository.write(chart("certificates", issuer))
    assert risks(compare(repository, [ingress("staging")], [ingress(name)])) == expected


def test_image_update_needs_no_other_source(repository):
    repository.write(REMOTE)
    assert not omissions(compare(repository, [web()], [web("image: web:1.1")]))


@pytest.mark.parametrize(("content", "is_danger"), [(web(), False), (volume(), True), (WIDGET, True)])
def test_deleted_application_is_a_danger_only_if_it_can_have_data(repository, content, is_danger):
    files = {"out/app.yaml": application(finalizer=True), "out/shop/all.yaml": content}
    report = repository.diff(files, dict.fromkeys(files))
    assert ("danger data-deleted Application" in risks(report, ["data-deleted"])) is is_danger


@pytest.mark.parametrize(("container", "expected"), [("{}", []), (HTTP, ["service-target-port-missing"])])
def test_validate_reports_a_port_number_only_if_others_are_declared(repository, container, expected):
    namespace = manifest("Namespace", "shop", namespace="")
    report = repository.validate(
        {"out/all.yaml": [web(container, namespace="shop"), service(port=8080), namespace]}
    )
    assert [finding["rule"] for finding in report["findings"]] == expected


OTHER_SCRIPT = {code: code + 0xFEE0 for code in range(0x21, 0x7F)}
"""Replaces each ASCII character with its full-width form, so that no pattern matches a message."""


@pytest.mark.parametrize("case", CASES)
def test_rewording_every_message_changes_no_severity_and_no_exit_code(repository, monkeypatch, case):
    def outcome():
        code, output = repository.run("diff", "HEAD", "--directory", "out", "--json", "--fail-on", "danger")
        validate_code, validation = repository.run("validate", "out", "--json")
        findings = json.loads(validation)["findings"]
        located = {(each["rule"], each["severity"], each["file"], each["line"]) for each in findings}
        return (code, risks(json.loads(output), list(RiskRule)), validate_code, located), validation

    def reword(finding):
        initialize(finding)
        for name in ("problem", "fix"):
            object.__setattr__(finding, name, getattr(finding, name).translate(OTHER_SCRIPT))

    before, after, _ = CASES[case]
    compare(repository, before, after)
    expected, original_text = outcome()

    initialize = Finding.__post_init__
    monkeypatch.setattr(Finding, "__post_init__", reword)
    actual, reworded_text = outcome()
    assert reworded_text != original_text or not expected[-1]
    assert actual == expected


@pytest.mark.parametrize(
    ("server", "shown"), [("https://eu.example.com", "eu"), ("https://kubernetes.default.svc", "in-cluster")]
)
def test_cluster_without_schemas_for_its_version_gets_a_note(repository, server, shown):
    cluster = {"name": "eu", "server": server, "kubernetes": "1.29"}
    repository.write({".novacron-review.yaml": {"clusters": [cluster]}})
    report = compare(repository, [web()], [web(HTTP)])
    assert any(f"{shown} (1.33 instead of 1.29)" in note for note in report["notes"])


@pytest.mark.parametrize(("crds", "expected"), [([], ["Widget.example.com."]), ([crd()], [])])
def test_changed_kind_without_a_schema_gets_a_note(repository, crds, expected):
    report = compare(repository, [web(), *crds], [web(), *crds, WIDGET, SECRET])
    assert [note.rpartition(" ")[2] for note in report["notes"] if "no CRD" in note] == expected


def test_value_whose_pattern_cannot_be_compiled_is_not_evaluated(repository):
    size = {"type": "string", "pattern": "^[[:digit:]]+$"}
    schema = {"type": "object", "properties": {"spec": {"type": "object", "properties": {"size": size}}}}
    unchanged = [web(), widgets(schema={"openAPIV3Schema": schema})]
    report = compare(repository, unchanged, [*unchanged, {**WIDGET, "spec": {"size": "large"}}])
    assert risks(report, [*RULES, "not-evaluated"]) == {"warning not-evaluated Widget"}


def test_invalid_field_is_reported_with_its_own_fix(repository):
    invalid = web()
    invalid["spec"]["minReadySeconds"] = -1
    (verdict,) = compare(repository, [web()], [invalid])["verdicts"]
    (risk,) = verdict["risks"]
    assert risk["consequence"] == "spec.minReadySeconds: -1 is out of range (field-invalid)"
    assert risk["fix"] == "use at least 0"


@pytest.mark.parametrize(
    ("spec", "is_denied"),
    [
        ({"sourceRepos": ["*", "!https://example.com/**"]}, True),
        ({"destinations": [{"server": "*", "namespace": "!shop"}]}, True),
        ({"sourceRepos": ["https://example.com/other"]}, False),
    ],
)
def test_fix_for_a_refused_application_mentions_the_deny_patterns(repository, spec, is_denied):
    repository.write({"out/project.yaml": project(destinations=[{"server": "*", "namespace": "*"}])})
    report = repository.diff(
        {"out/app.yaml": application(), "out/shop/web.yaml": web()}, {"out/project.yaml": project(**spec)}
    )
    (verdict,) = report["verdicts"]
    (fix,) = {risk["fix"] for risk in verdict["risks"] if risk["rule"] == "object-refused"}
    assert ("`!` pattern" in fix) == is_denied


def test_malformed_quantity_in_a_rollout_is_a_danger(repository):
    valid, invalid = ({**web(), "apiVersion": "argoproj.io/v1alpha1", "kind": "Rollout"} for _ in range(2))
    invalid["spec"]["template"]["spec"]["containers"][0]["resources"] = {"limits": {"memory": "512MB"}}
    assert risks(compare(repository, [valid], [invalid])) == {"danger object-refused Rollout"}


def test_scaled_object_does_not_count_as_the_creator_of_missing_pods(repository):
    scaler = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "web"},
        "spec": {"scaleTargetRef": {"name": "web"}},
    }
    report = compare(repository, [web(), scaler], [web(), scaler, worker("web-v2")])
    assert risks(report) == {"warning finding-introduced Deployment"}
