"""`add_database`, `add_user` and `add_secret` put their Secrets into any workload."""

from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from charts_py import Manifests, RegionApp, RenderError, load_region, render
from charts_py.charts._jsii import cdk8s
from charts_py.contract.accessors import mapping
from charts_py.contract.workload_kinds import WORKLOAD_KINDS
from tests.harness.toolchain import BINARIES

VERSIONS = {"": "v1", "apps": "apps/v1", "batch": "batch/v1", "argoproj.io": "argoproj.io/v1alpha1"}


@pytest.fixture(scope="module")
def region():
    production = load_region("production/us-east-1", Path(__file__).parents[2])
    return replace(production, redis=replace(production.redis, users=True))


@pytest.fixture
def app(region):
    return RegionApp(region)


@pytest.fixture
def chart(app):
    return cdk8s.Chart(app, "shop", namespace="shop")


def workload(qualified="Deployment.apps", name="web", *, labels=True, **pod):
    kind, _, group = qualified.partition(".")
    body = {"spec": {"containers": [{"name": "main", "image": "example.com/web:1"}], **pod}}
    if labels:
        body["metadata"] = {"labels": {"app": name}}
    for step in reversed(WORKLOAD_KINDS[qualified].template):
        body = {step: body}
    metadata = {**body.get("metadata", {}), "name": name, "namespace": "shop"}
    return {**body, "apiVersion": VERSIONS[group], "kind": kind, "metadata": metadata}


def include(chart, directory, *manifests):
    (directory / "objects.yaml").write_text(yaml.safe_dump_all(manifests))
    return cdk8s.Include(chart, "objects", url=str(directory / "objects.yaml"))


def of_kind(chart, kind):
    return [manifest for _, manifest in render(chart) if manifest["kind"] == kind]


def pod_of(chart, qualified="Deployment.apps"):
    (manifest,) = of_kind(chart, qualified.partition(".")[0])
    return mapping(manifest, *WORKLOAD_KINDS[qualified].template, "spec")


def reference(name, secret, key):
    return {"name": name, "valueFrom": {"secretKeyRef": {"name": secret, "key": key}}}


@pytest.mark.parametrize("kind", WORKLOAD_KINDS)
def test_workload_of_any_kind_gets_all_three_secrets(app, chart, tmp_path, kind):
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}}
    objects = include(chart, tmp_path, service, workload(kind))
    app.core.postgresql.add_database(objects, env={"DB": "uri"}, mount="/etc/db")
    app.core.redis.add_user(objects, env={"CACHE": "uri"})
    app.core.secrets.add_secret(objects, "payments")

    pod = pod_of(chart, kind)
    (container,) = pod["containers"]
    assert container["env"] == [
        reference("CACHE", "redis-app", "uri"),
        reference("DB", "postgresql-app", "uri"),
        {"name": "PGSSLMODE", "value": "verify-full"},
        {"name": "PGSSLROOTCERT", "value": "/etc/db/ca.crt"},
    ]
    assert container["envFrom"] == [{"secretRef": {"name": "secrets-payments"}}]
    assert container["volumeMounts"] == [{"name": "postgresql-app", "mountPath": "/etc/db", "readOnly": True}]
    assert pod["volumes"] == [{"name": "postgresql-app", "secret": {"secretName": "postgresql-app"}}]


def test_database_without_env_or_mount_changes_no_container(app, chart):
    app.core.postgresql.add_database(Manifests(chart, "web", [workload()]))
    assert pod_of(chart) == workload()["spec"]["template"]["spec"]


def test_variable_replaces_its_namesake_and_precedes_those_that_may_expand_it(app, chart):
    own = [
        {"name": "HOST", "value": "localhost"},
        {"name": "URL", "value": "$(USER)@$(HOST)"},
        {"name": "PGSSLMODE", "value": "require"},
    ]
    web = Manifests(chart, "web", [workload(containers=[{"name": "main", "env": own}])])
    app.core.postgresql.add_database(web, env={"HOST": "host", "USER": "username"}, mount="/db/")
    assert pod_of(chart)["containers"][0]["env"] == [
        {"name": "PGSSLROOTCERT", "value": "/db/ca.crt"},
        reference("USER", "postgresql-app", "username"),
        reference("HOST", "postgresql-app", "host"),
        *own[1:],
    ]


def test_init_containers_get_a_secret_unless_containers_are_named(app, chart):
    web = Manifests(chart, "web", [workload(initContainers=[{"name": "setup"}])])
    app.core.secrets.add_secret(web, "all", env={"A": "a"})
    app.core.secrets.add_secret(web, "one", env={"B": "b"}, containers=["main"])
    pod = pod_of(chart)
    assert pod["initContainers"] == [{"name": "setup", "env": [reference("A", "secrets-all", "a")]}]
    assert [each["name"] for each in pod["containers"][0]["env"]] == ["A", "B"]


@pytest.mark.slow
def test_changes_after_the_call_and_after_a_synthesis_are_kept(app, chart):
    import cdk8s_plus_35 as kplus

    web = kplus.Deployment(chart, "web")
    app.core.postgresql.add_database(web, env={"DB": "uri"})
    container = web.add_container(image="example.com/web:1")
    assert pod_of(chart)["containers"][0]["env"] == [reference("DB", "postgresql-app", "uri")]

    container.env.add_variable("MODE", kplus.EnvValue.from_value("fast"))
    assert [each["name"] for each in pod_of(chart)["containers"][0]["env"]] == ["DB", "MODE"]
    assert "name: DB\n" in app.synth_yaml()


@pytest.mark.slow
@pytest.mark.tools
def test_helm_release_gets_a_secret(app, chart, tmp_path):
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text("apiVersion: v2\nname: web\nversion: 1.0.0\n")
    manifest = workload()
    del manifest["metadata"]["namespace"]
    (tmp_path / "templates/web.yaml").write_text(yaml.safe_dump(manifest))
    release = cdk8s.Helm(chart, "release", chart=str(tmp_path), helm_executable=str(BINARIES / "helm"))
    app.core.redis.add_user(release, env={"REDIS_URL": "uri"})
    assert pod_of(chart)["containers"][0]["env"] == [reference("REDIS_URL", "redis-app", "uri")]


def test_rollout_passes_its_secret_to_the_deployment_that_has_its_template(app, chart):
    Manifests(chart, "template", [workload()])
    spec = {"workloadRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}}
    rollout = Manifests(chart, "rollout", [{**workload("Rollout.argoproj.io"), "spec": spec}])
    app.core.redis.add_user(rollout, env={"CACHE": "uri"})
    assert pod_of(chart)["containers"][0]["env"] == [reference("CACHE", "redis-app", "uri")]


def test_pods_without_labels_get_one_that_the_network_policy_selects(app, chart, tmp_path):
    app.core.postgresql.add_database(include(chart, tmp_path, workload("Job.batch", labels=False)))
    (job,), (policy,) = of_kind(chart, "Job"), of_kind(chart, "NetworkPolicy")
    selector = policy["spec"]["ingress"][0]["from"][0]["podSelector"]["matchLabels"]
    assert selector == job["spec"]["template"]["metadata"]["labels"] == {"novacron.io/workload": "job.web"}


def test_construct_with_several_workloads_lists_them(app, chart, tmp_path):
    objects = include(chart, tmp_path, workload(), workload("Job.batch", "setup"))
    with pytest.raises(ValueError, match="several workloads: Deployment web, Job setup"):
        app.core.secrets.add_secret(objects, "payments")


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"env": {"DB": "url"}}, "must be a key of postgresql-app: ca.crt, dbname, host"),
        ({"env": {"A=B": "uri"}}, "invalid variable name"),
        ({"env": {"DB": "postgres://me:hunter2@db"}}, r"^env\['DB'\] must be the name of a key[^@]*$"),
        ({"mount": "etc"}, "absolute path"),
        ({"containers": "main"}, "must be a list"),
    ],
)
def test_invalid_argument_is_rejected(app, chart, arguments, message):
    with pytest.raises(ValueError, match=message):
        app.core.postgresql.add_database(Manifests(chart, "web", [workload()]), **arguments)


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"env": {"URL": "uri"}}, "two calls set URL in the container main"),
        ({"mount": "/etc/db/"}, "already has a volume at /etc/db/"),
        ({"env": {"CACHE": "uri"}, "containers": ["web"]}, "has no container web; it has main"),
    ],
)
def test_conflict_fails_the_synthesis(app, chart, arguments, message):
    web = Manifests(chart, "web", [workload()])
    app.core.postgresql.add_database(web, env={"URL": "uri"}, mount="/etc/db")
    app.core.redis.add_user(web, **arguments)
    with pytest.raises(RenderError, match=message):
        render(chart)


def test_standby_omits_the_init_containers_that_migrate(region):
    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of="eu-west-1")))
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    inits = [{"name": "wait"}, {"name": "proxy", "restartPolicy": "Always"}, {"name": "migrate"}]
    web = Manifests(chart, "web", [workload(initContainers=inits)])
    app.core.postgresql.add_database(web, env={"DB": "uri"})
    assert pod_of(chart)["initContainers"] == [
        {**inits[1], "env": [reference("DB", "postgresql-app", "uri")]}
    ]


@pytest.mark.parametrize(("source", "expected"), [("eu-west-1", ["assets"]), (None, ["assets", "migrate"])])
def test_only_a_standby_omits_a_declared_migration_that_writes_to_a_shared_volume(region, source, expected):
    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of=source)))
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    inits = [{"name": name, "volumeMounts": [{"name": "tmp"}]} for name in ("assets", "migrate")]
    web = Manifests(chart, "web", [workload(initContainers=inits, volumes=[{"name": "tmp", "emptyDir": {}}])])
    app.core.postgresql.add_database(web, env={"DB": "uri"}, migrations=["migrate"])
    assert [each["name"] for each in pod_of(chart)["initContainers"]] == expected


def test_misspelled_migration_fails_also_without_a_standby(app, chart):
    web = Manifests(chart, "web", [workload(initContainers=[{"name": "migrate"}])])
    app.core.postgresql.add_database(web, migrations=["migrat"])
    with pytest.raises(RenderError, match="has no init container migrat; it has migrate"):
        render(chart)


def test_standby_has_no_empty_list_of_init_containers(region):
    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of="eu-west-1")))
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    web = Manifests(chart, "web", [workload(initContainers=[{"name": "migrate"}])])
    app.core.postgresql.add_database(web, mount="/db")
    assert "initContainers" not in pod_of(chart)


def test_standby_omits_a_job_that_others_depend_on_but_no_other_workload(region, tmp_path):
    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of="eu-west-1")))
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    manifests = workload(), workload("Job.batch", "migrate"), workload("CronJob.batch", "report")
    web, job, report = include(chart, tmp_path, *manifests).api_objects
    web.add_dependency(job)
    for each in (web, job, report):
        app.core.postgresql.add_database(each, env={"DB": "uri"})
        app.core.secrets.add_secret(each, "payments")
    assert "kind: Job" not in app.synth_yaml()
    assert [len(of_kind(chart, kind)) for kind in ("Deployment", "CronJob", "Job")] == [1, 1, 0]
    assert not any(".job." in policy["metadata"]["name"] for policy in of_kind(chart, "NetworkPolicy"))


@pytest.mark.parametrize(("source", "is_suspended"), [("eu-west-1", True), (None, False)])
def test_only_a_standby_suspends_a_cron_job_and_only_if_it_has_the_database(region, source, is_suspended):
    import cdk8s_plus_35 as kplus

    app = RegionApp(replace(region, postgresql=replace(region.postgresql, replica_of=source)))
    chart = cdk8s.Chart(app, "shop", namespace="shop")
    options = {"schedule": cdk8s.Cron.daily(), "containers": [{"image": "example.com/web:1"}]}
    app.core.postgresql.add_database(kplus.CronJob(chart, "cleanup", **options))
    app.core.secrets.add_secret(kplus.CronJob(chart, "mail", **options), "mail")
    assert [each["spec"]["suspend"] for each in of_kind(chart, "CronJob")] == [is_suspended, False]


def test_calls_do_not_repeat_the_spread_terms_of_a_cdk8s_plus_workload(app, chart):
    import cdk8s_plus_35 as kplus

    web = kplus.Deployment(chart, "web", spread=True, containers=[{"image": "example.com/web:1"}])
    app.core.postgresql.add_database(web, env={"DATABASE_URL": "uri"})
    app.core.secrets.add_secret(web, "payments")
    terms = pod_of(chart)["affinity"]["podAntiAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
    assert [term["topologyKey"] for term in terms] == [
        "kubernetes.io/hostname",
        "topology.kubernetes.io/zone",
    ]
