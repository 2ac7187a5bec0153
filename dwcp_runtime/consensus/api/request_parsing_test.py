import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.request_parsing import expected_revision
from dwcp_runtime.process.http_error import HttpError


@given(st.text(max_size=80) | st.text("&=%f19٣é", max_size=9).map("/x?b={}".format))
def test_any_query_is_parsed_or_raises_http_error(target):
    try:
        params = request_parsing.parse_query(target, "a", "b")
        request_parsing.query_int(params, "a", default=1, maximum=9)
        key_encoding.decode(params.get("b", ""))
    except HttpError:
        return
    assert set(params) <= {"a", "b"}


@pytest.mark.parametrize("raw", ["-1", "10", "1_0", " 1", "٣", "9" * 40, ""])
def test_invalid_or_out_of_range_number_is_rejected(raw):
    with pytest.raises(HttpError):
        request_parsing.query_int({"n": raw}, "n", default=1, maximum=9)


@given(st.integers(1, 2**63 - 1))
def test_etag_is_parsed_as_the_expected_revision(revision):
    assert expected_revision(f'"{revision}"', None) == revision


def test_missing_headers_mean_no_condition_and_star_means_absent():
    assert expected_revision(None, None) is None
    assert expected_revision(None, "*") == 0


@pytest.mark.parametrize(
    ("if_match", "if_none_match"),
    [
        ("12", None),
        ('W/"12"', None),
        ('"0"', None),
        ('"-1"', None),
        ('"1", "2"', None),
        ("*", None),
        ('"9223372036854775808"', None),
        ('"٣"', None),
        (None, '"12"'),
        ('"1"', "*"),
    ],
)
def test_invalid_or_ambiguous_conditional_header_is_rejected(if_match, if_none_match):
    with pytest.raises(HttpError, match="If-"):
        expected_revision(if_match, if_none_match)


@given(st.text(max_size=30))
def test_any_if_match_gives_a_positive_revision_or_http_error(text):
    with contextlib.suppress(HttpError):
        assert expected_revision(text, None) > 0
