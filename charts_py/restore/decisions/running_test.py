import pytest

from charts_py.restore.decisions.running import has_given_up, is_down, observe


def make(kind, name, owner=None, condition="", **spec):
    owners = [{"kind": "Owner", "name": owner, "uid": owner}] if owner else []
    metadata = {"name": name, "namespace": "shop", "uid": name, "ownerReferences": owners}
    status = {"conditions": [{"type": condition, "status": "True"}]}
    return {"kind": kind, "metadata": metadata, "spec": spec, "status": status}


def pod(owner):
    return make(
        "Pod", f"{owner}-1", owner, "Ready", volumes=[{"persistentVolumeClaim": {"claimName": "data"}}]
    )


def test_workload_may_return_as_a_new_revision_but_not_as_its_neighbor():
    (web,) = observe(["shop/data"], [pod("v1")], [make("ReplicaSet", "v1", "web")])
    sets = [
        make("ReplicaSet", "v1", "web", replicas=0),
        make("ReplicaSet", "v2", "web"),
        make("ReplicaSet", "other"),
    ]
    assert is_down(web, [pod("other")], sets)
    assert not is_down(web, [pod("v2")], sets)
    assert not is_down(web, [], sets[:1])


@pytest.mark.parametrize(("replicas", "expected"), [(2, True), (1, False)])
def test_member_that_was_scaled_away_is_not_down(replicas, expected):
    sets = [make("StatefulSet", "db", replicas=replicas)]
    (member,) = observe(["shop/data"], [pod("db")], sets)
    assert is_down(member, [], sets) == expected


@pytest.mark.parametrize(
    ("owner", "condition", "expected"),
    [(None, "Complete", False), (None, "Failed", True), ("cron", "Failed", False)],
)
def test_finished_job_is_down_only_if_it_failed_and_has_no_schedule(owner, condition, expected):
    jobs = [make("Job", "import", owner, condition)]
    (job,) = observe(["shop/data"], [pod("import")], jobs)
    assert is_down(job, [], jobs) == has_given_up(job, jobs) == expected
