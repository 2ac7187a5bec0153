import json
import re

import pytest

from dwcp_runtime.consensus.api import transactions
from dwcp_runtime.consensus.api.transactions import Condition, Delete, Put
from dwcp_runtime.process.http_error import HttpError


def parse_error(body) -> str:
    with pytest.raises(HttpError) as raised:
        transactions.parse(body if isinstance(body, bytes) else json.dumps(body).encode())
    fields = raised.value.fields
    assert fields["allowed"]
    return fields["error"]


def test_transaction_is_parsed_with_decoded_keys():
    transaction = transactions.parse(
        b'{"if": [{"key": "a", "revision": 0}], "do": [{"put": "a", "text": "b"}, {"delete": "c"}]}'
    )
    assert transaction.conditions == (Condition(key=b"a", revision=0),)
    assert transaction.writes == (Put(key=b"a", value=b"b"), Delete(key=b"c"))
    transaction = transactions.parse(b'{"do": [{"put": "a%2F%FF", "value": "AP8="}]}')
    assert transaction.writes == (Put(key=b"a/\xff", value=b"\x00\xff"),)


@pytest.mark.parametrize(
    ("body", "pattern"),
    [
        (b"{", "truncated"),
        ([], "got `array`"),
        ({"do": [{"delete": "a"}], "then": []}, "`then`"),
        ({"if": [{"key": "a", "revision": 0}]}, "`do`"),
        ({"do": []}, r"\$\.do"),
        ({"do": [{"delete": str(number)} for number in range(129)]}, r"<= 128 - at `\$\.do"),
        ({"do": [{"put": "a", "text": 7}]}, r"\$\.do\[0\]"),
        ({"do": [{}]}, "invalid write operation"),
        ({"do": [{"put": "a", "value": "", "text": ""}]}, "invalid write operation"),
        ({"do": [{"delete": "a", "text": ""}]}, "invalid write operation"),
        ({"do": [{"put": "a", "value": "node-7"}]}, "base64"),
        ({"if": [{"key": "a"}], "do": [{"delete": "a"}]}, "`revision`"),
        ({"if": [{"key": "a", "revision": -1}], "do": [{"delete": "a"}]}, r"\$\.if\[0\]\.revision"),
        ({"if": [{"key": "a", "revision": True}], "do": [{"delete": "a"}]}, r"\$\.if\[0\]\.revision"),
    ],
)
def test_invalid_transaction_is_rejected_with_the_error_location(body, pattern):
    assert re.search(pattern, parse_error(body))


def test_duplicate_write_or_condition_for_a_key_is_rejected():
    assert "same key twice" in parse_error({"do": [{"put": "a", "text": ""}, {"put": "%61", "text": ""}]})
    assert "same key twice" in parse_error({"do": [{"put": "a", "text": ""}, {"delete": "a"}]})
    assert "same key twice" in parse_error({"do": [{"delete_prefix": "a/"}, {"put": "a/b", "text": ""}]})
    twice = [{"key": "a", "revision": 0}, {"key": "a", "revision": 1}]
    assert "two conditions" in parse_error({"if": twice, "do": [{"delete": "b"}]})


def test_oversized_transaction_or_value_is_rejected():
    value = "x" * (1 << 20)
    assert "keys and values" in parse_error(
        {"do": [{"put": "a", "text": value}, {"put": "b", "text": value}]}
    )
    assert "the value is too large" in parse_error({"do": [{"put": "a", "text": value + "x"}]})
