from dwcp_runtime.operator.decisions.conditions import Part, State, stamp
from dwcp_runtime.operator.decisions.delivery.federation import federations_of
from dwcp_runtime.operator.decisions.delivery.link_status import status
from dwcp_runtime.operator.decisions.delivery.platform_status import Seen

NOW = 1e9
PEERS = [{"region": name, "endpoint": f"{name}.example:8888"} for name in ("us", "eu", "ap")]
FEDERATION = {
    "metadata": {"name": "p", "generation": 1, "creationTimestamp": stamp(0)},
    "spec": {"topology": "HubAndSpoke", "hub": "us", "peers": PEERS},
}


def seen(name, **links):
    """links: what its store says of each way."""
    entries = [{"region": peer, **link} for peer, link in links.items()]
    return Seen(name=name, region={"metadata": {"name": name}, "status": {"links": entries}})


def up(microseconds, loss=0):
    return {"connected": True, "roundTripMicroseconds": microseconds, "lossPerMille": loss}


WELL = {
    "us": seen("us", eu=up(80000), ap=up(200000)),
    "eu": seen("eu", us=up(81000, 3)),
    "ap": seen("ap", us=up(1)),
}


def told(regions, now=NOW, before=None, of=FEDERATION):
    found = {**of, "status": before or {}}
    (rules,) = federations_of("p", [found])
    made = status(found, rules, regions, now)
    ready = next(each for each in made["conditions"] if each["type"] == "Ready")
    return made, (ready["status"], ready["reason"]), ready["message"]


def test_a_federation_is_ready_when_every_link_is_connected_at_both_ends():
    made, ready, message = told(WELL)
    assert (ready, message) == (("True", "AllReady"), "2 of 2 links are connected")
    assert made["links"][0] == {
        "region": "us",
        "peer": "eu",
        "connected": True,
        "since": stamp(NOW),
        "reason": "Connected",
        "message": "connected",
        "roundTripMicroseconds": 81000,
        "lossPerMille": 3,
    }


def test_one_end_that_fails_is_enough_and_the_time_is_when_that_began():
    before, *_ = told(WELL)
    down = {**WELL, "eu": seen("eu", us={"connected": False, "message": "connection refused"})}
    made, ready, message = told(down, NOW + 60, before)
    assert ready == ("False", "NotConnected")
    assert "us - eu: eu cannot reach us: connection refused" in message
    assert [(each["peer"], each["since"]) for each in made["links"]] == [
        ("eu", stamp(NOW + 60)),
        ("ap", stamp(NOW)),
    ]
    assert told(down, NOW + 90, made)[0] == made


def test_nothing_is_claimed_of_a_region_whose_cluster_is_away():
    away = Seen(name="eu", region=WELL["eu"].region, problem=Part(State.BROKEN, "ClusterAway", "no answer"))
    made, ready, message = told({**WELL, "eu": away})
    assert ready == ("False", "ClusterAway")
    assert "us - eu: eu: no answer" in message
    assert "connected" not in made["links"][0]


def test_a_link_that_no_store_has_tried_yet_is_on_its_way():
    made, ready, _ = told({**WELL, "ap": seen("ap")})
    assert ready == ("False", "NotMeasured")
    assert [each["status"] for each in made["conditions"] if each["type"] == "Degraded"] == ["False"]


def test_a_federation_without_its_platform_says_what_is_missing():
    assert told(None)[1] == ("False", "ClusterMissing")
    circle = [{**PEERS[0], "parent": "eu"}, {**PEERS[1], "parent": "us"}]
    refused = {**FEDERATION, "spec": {"topology": "Hierarchy", "peers": circle}}
    assert told(WELL, of=refused)[1] == ("False", "NotPossible")
