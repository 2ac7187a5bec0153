from dwcp_runtime.operator.decisions.conditions import ComponentHealth, Health, format_time
from dwcp_runtime.operator.decisions.delivery.federation import federations_for_cluster
from dwcp_runtime.operator.decisions.delivery.link_status import build_status
from dwcp_runtime.operator.decisions.delivery.platform_status import ObservedRegion

NOW = 1e9
PEERS = [{"region": name, "endpoint": f"{name}.example:8888"} for name in ("us", "eu", "ap")]
FEDERATION = {
    "metadata": {"name": "p", "generation": 1, "creationTimestamp": format_time(0)},
    "spec": {"topology": "HubAndSpoke", "hub": "us", "peers": PEERS},
}


def observed_region(name, **links):
    """Return a region whose replica store reports the given state for each peer."""
    entries = [{"region": peer, **link} for peer, link in links.items()]
    return ObservedRegion(name=name, region={"metadata": {"name": name}, "status": {"links": entries}})


def up(microseconds, loss=0):
    return {"connected": True, "roundTripMicroseconds": microseconds, "lossPerMille": loss}


HEALTHY = {
    "us": observed_region("us", eu=up(80000), ap=up(200000)),
    "eu": observed_region("eu", us=up(81000, 3)),
    "ap": observed_region("ap", us=up(1)),
}


def evaluate(regions, now=NOW, before=None, federation=FEDERATION):
    manifest = {**federation, "status": before or {}}
    (parsed,) = federations_for_cluster("p", [manifest])
    status = build_status(manifest, parsed, regions, now)
    ready = next(each for each in status["conditions"] if each["type"] == "Ready")
    return status, (ready["status"], ready["reason"]), ready["message"]


def test_federation_is_ready_when_every_link_is_connected_at_both_ends():
    status, ready, message = evaluate(HEALTHY)
    assert (ready, message) == (("True", "AllReady"), "2 of 2 links are connected")
    assert status["links"][0] == {
        "region": "us",
        "peer": "eu",
        "connected": True,
        "since": format_time(NOW),
        "reason": "Connected",
        "message": "connected",
        "roundTripMicroseconds": 81000,
        "lossPerMille": 3,
    }


def test_link_is_down_if_one_end_fails_and_records_since_when():
    before, *_ = evaluate(HEALTHY)
    down = {**HEALTHY, "eu": observed_region("eu", us={"connected": False, "message": "connection refused"})}
    status, ready, message = evaluate(down, NOW + 60, before)
    assert ready == ("False", "NotConnected")
    assert "us - eu: eu cannot reach us: connection refused" in message
    assert [(each["peer"], each["since"]) for each in status["links"]] == [
        ("eu", format_time(NOW + 60)),
        ("ap", format_time(NOW)),
    ]
    assert evaluate(down, NOW + 90, status)[0] == status


def test_link_state_is_unknown_if_a_cluster_is_unreachable():
    unreachable = ObservedRegion(
        name="eu",
        region=HEALTHY["eu"].region,
        problem=ComponentHealth(Health.DEGRADED, "ClusterAway", "no answer"),
    )
    status, ready, message = evaluate({**HEALTHY, "eu": unreachable})
    assert ready == ("False", "ClusterAway")
    assert "us - eu: eu: no answer" in message
    assert "connected" not in status["links"][0]


def test_unmeasured_link_is_not_ready_but_not_degraded():
    status, ready, _ = evaluate({**HEALTHY, "ap": observed_region("ap")})
    assert ready == ("False", "NotMeasured")
    assert [each["status"] for each in status["conditions"] if each["type"] == "Degraded"] == ["False"]


def test_federation_reports_a_missing_cluster_or_an_invalid_topology():
    assert evaluate(None)[1] == ("False", "ClusterMissing")
    cycle = [{**PEERS[0], "parent": "eu"}, {**PEERS[1], "parent": "us"}]
    invalid = {**FEDERATION, "spec": {"topology": "Hierarchy", "peers": cycle}}
    assert evaluate(HEALTHY, federation=invalid)[1] == ("False", "NotPossible")
