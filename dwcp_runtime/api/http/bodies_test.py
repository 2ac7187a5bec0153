import pytest

from dwcp_runtime.api.http.bodies import wants_text


@pytest.mark.parametrize(
    ("accept", "text"),
    [
        (None, False),
        ("*/*", False),
        ("text/*", False),
        ("application/json", False),
        ("text/plain", True),
        ("Text/Plain; charset=utf-8", True),
        ("text/html,application/xhtml+xml,*/*;q=0.8", False),
        ("application/json, text/plain;q=0.5", False),
        ("application/json;q=0.5, text/plain", True),
        ("application/json, text/plain", False),
        ("text/plain;q=0", False),
        ("text/plain;q=x", False),
    ],
)
def test_plain_text_is_chosen_only_if_accept_ranks_it_above_json(accept, text):
    assert wants_text(accept) is text
