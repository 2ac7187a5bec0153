import contextlib

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.consensus.api import key_encoding, request_parsing
from dwcp_runtime.consensus.api.request_parsing import expected_revision
from dwcp_runtime.process.http_error import HttpError


@given(st.text(max_size=80) | st.text("&=%f19٣é", max_size=9).map("/x?b={}".format))
def test_any_target_gives_values_or_a_refusal(target):
    try:
        found = request_parsing.query(target, "a", "b")
        request_parsing.number(found, "a", default=1, most=9)
        key_encoding.decode(found.get("b", ""))
    except HttpError:
        return
    assert set(found) <= {"a", "b"}


@pytest.mark.parametrize("raw", ["-1", "10", "1_0", " 1", "٣", "9" * 40, ""])
def test_what_is_no_number_in_bounds_is_refused(raw):
    with pytest.raises(HttpError):
        request_parsing.number({"n": raw}, "n", default=1, most=9)


@given(st.integers(1, 2**63 - 1))
def test_a_tag_that_an_answer_bore_is_a_condition(revision):
    assert expected_revision(f'"{revision}"', None) == revision


def test_no_header_is_no_condition_and_a_star_is_a_key_that_is_not_there():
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
def test_a_condition_that_would_be_taken_for_another_is_refused(if_match, if_none_match):
    with pytest.raises(HttpError, match="If-"):
        expected_revision(if_match, if_none_match)


@given(st.text(max_size=30))
def test_any_other_text_is_refused_and_nothing_else_happens(text):
    with contextlib.suppress(HttpError):
        assert expected_revision(text, None) > 0
