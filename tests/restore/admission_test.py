"""A real API server judges the replacements of a running StatefulSet's PVC and pod."""

import uuid

import pytest

from charts_py.resources.admission import forbid_unless, match_writes, validating_policy
from charts_py.restore import admission
from charts_py.restore.cluster import Cluster
from charts_py.restore.decisions.errors import KubectlError
from tests.harness.control_plane import start_control_plane, start_etcd
from tests.harness.processes import Supervisor
from tests.harness.wait import wait_until
from tests.repository import ROOT
from tests.restore.model.objects import CLAIM_SPEC, make, owned_by, pod_spec
from tests.restore.model.workloads import stateful_set

pytestmark = pytest.mark.long(seconds=30)


@pytest.fixture(scope="module")
def plane():
    with Supervisor() as supervisor:
        yield start_control_plane(supervisor, start_etcd(supervisor), "region", controllers=False)


class Team:
    """Its pod has a sidecar that is not in the template, and that the baseline level forbids."""

    def __init__(self, plane, cluster):
        self.plane, self.cluster, self.name = plane, cluster, uuid.uuid4().hex
        create = cluster.create_object
        self.namespace = create(make("Namespace", self.name))
        create(make("ServiceAccount", f"{self.name}/default"))
        self.claim = make("PersistentVolumeClaim", f"{self.name}/data-db-0", spec=CLAIM_SPEC)
        create(self.claim)

        database = stateful_set(f"{self.name}/db")
        database["spec"]["template"]["spec"] = {"containers": pod_spec("data")["containers"]}
        spec = pod_spec("data-db-0") | {"nodeName": "node"}
        spec["containers"].append(
            {"name": "proxy", "image": "proxy", "securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}
        )
        create(make("Pod", f"{self.name}/db-0", metadata=owned_by(create(database)), spec=spec))
        self._set_status("pods/db-0", conditions=[{"type": "Ready", "status": "True"}])

    def _set_status(self, path, **status):
        self.plane.request(f"/api/v1/namespaces/{self.name}/{path}/status", {"status": status})

    def add_quota(self, name, hard, used, **spec):
        self.cluster.create_object(make("ResourceQuota", f"{self.name}/{name}", spec={"hard": hard, **spec}))
        self._set_status(f"resourcequotas/{name}", hard=hard, used=used)

    def enforce(self, level):
        labels = {"pod-security.kubernetes.io/enforce": level}
        self.namespace = self.cluster.update_object(self.namespace, {"metadata": {"labels": labels}})

    def fill_quota(self):
        usage = {"requests.storage": "1Gi", "persistentvolumeclaims": "1", "pods": "1"}
        self.add_quota("full", usage, usage)

        def is_enforced():
            with pytest.raises(KubectlError) as error:
                self.cluster.create_object(self.claim, dry_run=True)
            return "exceeded quota" in str(error.value)

        wait_until("the quota is enforced", is_enforced, seconds=30)

    def problems(self):
        return "\n".join(admission.problems(self.cluster, {f"{self.name}/data-db-0": ""}, {}))

    def wait_for(self, problem):
        wait_until(problem, lambda: problem in self.problems(), seconds=30, details=self.problems)


@pytest.fixture
def team(plane, monkeypatch):
    monkeypatch.setenv("KUBECONFIG", str(plane.kubeconfig))
    cluster = Cluster(ROOT, plane.name, 30)
    yield Team(plane, cluster)
    cluster.disconnect()


def test_quota_is_a_problem_only_below_the_usage_and_within_its_scope(team):
    assert team.problems() == ""
    team.fill_quota()
    team.add_quota("jobs", {"pods": "0"}, {"pods": "1"}, scopes=["Terminating"])
    assert team.problems() == ""
    team.add_quota("small", {"requests.storage": "1500Mi"}, {"requests.storage": "2Gi"})
    assert team.problems().endswith("Raise the quota to at least 2Gi")


def test_pod_security_judges_the_template_instead_of_the_injected_pod(team):
    team.enforce("restricted")
    team.wait_for('violates PodSecurity "restricted')
    team.enforce("baseline")
    wait_until("the template is admitted", lambda: not team.problems(), seconds=30, details=team.problems)


def test_full_quota_does_not_hide_a_policy(team):
    team.fill_quota()
    policy = validating_policy(
        team.name,
        component="test",
        namespaces=[team.name],
        requests=match_writes("v1", "persistentvolumeclaims"),
        validations=[forbid_unless("has(object.metadata.labels)", "a cost center is required")],
    )
    team.plane.kubectl.apply(policy)
    team.wait_for("a cost center is required")


def test_missing_namespace_is_no_problem(team):
    claim = make("PersistentVolumeClaim", "lost/data", spec=CLAIM_SPEC)
    assert admission.problems(team.cluster, {"lost/data": ""}, {"lost/data": claim}) == []
