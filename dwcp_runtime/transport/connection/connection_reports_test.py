from dwcp_runtime.transport.connection.connection_reports import EventThrottle


def test_first_event_is_reported_immediately_and_repeats_are_aggregated():
    throttle = EventThrottle(interval=10.0)
    assert [throttle.count("refused", at) for at in (0.0, 1.0, 9.9, 10.0, 10.1, 100.0)] == [1, 0, 0, 3, 0, 2]


def test_throttle_forgets_the_oldest_event_beyond_its_limit():
    throttle = EventThrottle(interval=10.0, max_events=2)
    assert [throttle.count(event, 0.0) for event in "abcab"] == [1, 1, 1, 1, 1]
    assert throttle.count("b", 1.0) == 0
