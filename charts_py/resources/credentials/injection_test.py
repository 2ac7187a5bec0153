import pytest

from charts_py.resources.credentials.injection import Injection, patches

STANDBY = Injection(secret="postgresql-app", env={"DB": "uri"}, is_read_only=True)
MOUNTS = [{"name": "shared"}, {"name": "config"}]
VOLUMES = [
    {"name": "shared", "emptyDir": {}},
    {"name": "own", "emptyDir": {}},
    {"name": "config", "secret": {}},
    {"name": "uploads", "persistentVolumeClaim": {}},
]


def is_omitted(injection, **fields):
    pod = {
        "initContainers": [{"name": "migrate", **fields}],
        "containers": [{"name": "main", "volumeMounts": MOUNTS}],
        "volumes": VOLUMES,
    }
    metadata = {"name": "web", "namespace": "shop"}
    web = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": metadata,
        "spec": {"template": {"spec": pod}},
    }
    return any(patch.operation == "remove" for patch in patches(web, [injection]))


@pytest.mark.parametrize(
    ("fields", "expected"),
    [
        ({}, True),
        ({"volumeMounts": [{"name": "own"}, {"name": "config"}, {"name": "shared", "readOnly": True}]}, True),
        ({"volumeMounts": [{"name": "shared"}]}, False),
        ({"volumeMounts": [{"name": "uploads"}]}, False),
        ({"volumeMounts": [{"name": "claim-template"}]}, False),
        ({"restartPolicy": "Always"}, False),
        ({"securityContext": {"privileged": True}}, False),
        ({"securityContext": {"capabilities": {"add": ["NET_ADMIN"]}}}, False),
    ],
)
def test_standby_omits_an_init_container_only_if_its_pod_cannot_need_it(fields, expected):
    assert is_omitted(STANDBY, **fields) == expected


def test_init_container_stays_unless_it_uses_a_read_only_database():
    assert not is_omitted(Injection(secret="postgresql-app", env={"DB": "uri"}))
    assert not is_omitted(
        Injection(secret="postgresql-app", mount="/db", containers=["main"], is_read_only=True)
    )

    wired_by_the_chart = Injection(secret="postgresql-app", is_read_only=True)
    assert not is_omitted(wired_by_the_chart)
    assert is_omitted(wired_by_the_chart, envFrom=[{"secretRef": {"name": "postgresql-app"}}])
