"""Test that the operator marks only a diverged replica of its own database for replacement."""

import json

import pytest
from aiohttp import web

from charts_py.contract import labels, names
from dwcp_runtime.operator.kube import kind
from tests.fakes.kubernetes import error_response
from tests.harness.rbac import denied_accesses
from tests.harness.region_tree import read_region
from tests.harness.wait import until
from tests.operator.fake_region import running_operator, simulated_region
from tests.repository import ROOT

FORKED = (
    "new timeline 3 forked off current database system timeline 2 before current recovery point 0/B0000A0"
)
PRIMARY, UNREACHABLE, HEALTHY, FOREIGN, NEW_COPY, DIVERGED = (
    f"{names.POSTGRESQL}-{serial}" for serial in range(1, 7)
)


def log(message):
    return web.Response(text=json.dumps({"record": {"message": message, "backend_type": "startup"}}) + "\n")


async def add_database_after_failover(fake):
    logs = {
        PRIMARY: log(FORKED),
        UNREACHABLE: error_response(500, "dial tcp: no route to host"),
        HEALTHY: log("new target timeline is 3"),
        FOREIGN: log(FORKED),
        NEW_COPY: log(FORKED),
        DIVERGED: log(FORKED),
    }
    reports = {name: {"timeLineID": 2} for name in logs} | {PRIMARY: {"isPrimary": True, "timeLineID": 3}}
    status = {
        "currentPrimary": PRIMARY,
        "currentPrimaryTimestamp": "2026-01-02T00:00:00.123456Z",
        "targetPrimary": PRIMARY,
        "instanceNames": list(logs),
        "instancesReportedState": reports,
    }
    cluster = {"metadata": {"name": names.POSTGRESQL, "uid": "ours"}, "status": status}
    await fake.server.put(kind.POSTGRESQL_CLUSTERS.path, cluster)
    for name, response in logs.items():
        metadata = {"name": name, "ownerReferences": [{"uid": "another" if name == FOREIGN else "ours"}]}
        await fake.server.put(kind.PODS.path, {"metadata": metadata, "status": {"phase": "Running"}})
        created = "2026-01-03T00:00:00Z" if name == NEW_COPY else "2026-01-01T00:00:00Z"
        await fake.server.put(
            kind.PVCS.path, {"metadata": {"name": name, "creationTimestamp": created}, "spec": {}}
        )
        fake.server.queued_responses_by_path[kind.PODS.object_path(name, "log")].append(response)

    spec = {**fake.find(kind.REGIONS, "local")["spec"], "postgresql": {"replicas": 4}}
    await fake.server.put(kind.REGIONS.path, {"metadata": {"name": "local"}, "spec": spec})


def replacement_events(fake):
    events = fake.server.objects.get(kind.EVENTS.path, {}).values()
    return [event["message"] for event in events if event["reason"] == "ReplicaReplaced"]


@pytest.mark.slow
async def test_only_the_diverged_replica_is_replaced(tmp_path):
    async with simulated_region(tmp_path) as fake:
        await fake.deliver(kind.REGIONS.kind)
        await add_database_after_failover(fake)
        async with running_operator(fake):
            await until(lambda: replacement_events(fake))

    pods = fake.server.objects[kind.PODS.path]
    annotations = {name: pod["metadata"].get("annotations") for name, pod in pods.items()}
    assert {name: each for name, each in annotations.items() if each} == {
        DIVERGED: {labels.REPLACE_INSTANCE: "true"}
    }
    assert replacement_events(fake) == [
        f"replacing the PostgreSQL replica {DIVERGED}, which cannot follow the primary: {FORKED}"
    ]
    production = read_region(ROOT / "generated" / "production" / "us-east-1")
    roles = [each.object for each in production.of_kind("Role")]
    roles = [each for each in roles if each["metadata"]["name"] == names.OPERATOR]
    requests = [each for each in fake.server.uses if each.name.startswith(names.POSTGRESQL)]
    assert denied_accesses(roles, requests) == []
