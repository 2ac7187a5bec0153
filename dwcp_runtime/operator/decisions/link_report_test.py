import pytest

from dwcp_runtime.operator.decisions.link_report import parse_links, stabilize_links


def test_report_from_an_older_agent_has_no_connected_field():
    assert parse_links(b'{"links": [{"region": "lab-2", "loss": 0.003}]}') == [
        {"region": "lab-2", "lossPerMille": 3}
    ]


@pytest.mark.parametrize("document", [b"", b"[]", b"{}", b'{"links": [1]}', b"\xff"])
def test_invalid_link_report_raises_value_error(document):
    with pytest.raises(ValueError, match=r"."):
        parse_links(document)


def test_small_changes_in_measurements_keep_the_previous_values():
    before = [{"region": "a", "connected": True, "roundTripMicroseconds": 80000, "lossPerMille": 4}]
    assert (
        stabilize_links(before, [{"region": "a", "connected": True, "roundTripMicroseconds": 95000}])
        == before
    )
    (slower,) = stabilize_links(before, [{"region": "a", "connected": True, "roundTripMicroseconds": 150000}])
    assert slower["roundTripMicroseconds"] == 150000
    (down,) = stabilize_links(before, [{"region": "a", "connected": False, "message": "refused"}])
    assert (down["connected"], "roundTripMicroseconds" in down) == (False, False)
