from typing import Any

import pytest
import yaml
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.schema.yaml_scalar import is_unambiguous_string, resolve_scalar


@pytest.mark.parametrize(
    ("scalar", "value"),
    [
        ("", None), ("~", None), ("null", None), ("true", True), ("FALSE", False),
        ("0", 0), ("-7", -7), ("+7", 7), ("0x1F", 31), ("1.37", 1.37), ("1e3", 1000.0), (".5", 0.5),
        ("3.0.0", "3.0.0"), ("2030-01-31", "2030-01-31"), ("us-east-1", "us-east-1"),
        ("10.0.0.0/8", "10.0.0.0/8"), ("16Gi", "16Gi"), ("y", "y"), ("::1", "::1"),
    ],
)  # fmt: skip
def test_scalar_resolves_as_in_yaml_1_2(scalar: str, value: Any) -> None:
    assert resolve_scalar(scalar) == (value, None)
    assert type(resolve_scalar(scalar)[0]) is type(value)


@pytest.mark.parametrize(
    "scalar",
    [
        *("yes", "No", "ON", "off", "010", "-01", "0o17", "0b101", "1:30", "1_000", "190:20:30.15"),
        *("+0x1f", "0x_1", "0._", "1.0_0", ".5_"),
    ],
)
def test_scalar_that_yaml_1_1_reads_differently_is_rejected(scalar: str) -> None:
    value, reason = resolve_scalar(scalar)
    assert value == scalar
    assert reason is not None
    assert "quote it" in reason or "in quotes" in reason


@pytest.mark.parametrize("scalar", [".inf", "-.INF", "+.Inf", ".nan", "1e999"])
def test_infinity_and_nan_are_rejected(scalar: str) -> None:
    value, reason = resolve_scalar(scalar)
    assert value == scalar
    assert reason is not None
    assert "Kubernetes cannot represent this number" in reason


def test_yaml_1_1_boolean_error_suggests_portable_spelling() -> None:
    reason = 'some YAML parsers read off as false and others as text; write false, or "off" in quotes'
    assert resolve_scalar("off") == ("off", reason)


def test_overlong_number_is_rejected_without_conversion() -> None:
    assert resolve_scalar("9" * 100_000)[1] == "this number has more than 30 digits; quote it if it is text"


@pytest.mark.parametrize(
    "scalar", ["api", "3.0.0", "10.0.0.0/8", "16Gi", "1.5 GB", "-x", "yesterday", "2030-01"]
)
def test_scalar_that_all_parsers_read_as_string_is_unambiguous(scalar: str) -> None:
    assert is_unambiguous_string(scalar)


@pytest.mark.parametrize(
    "scalar",
    [
        *("", "~", "nULL", "tRUE", "oN", "010", "-0o17", "0o1_7", "-_1", "1E3", ".iNF", "12:30", "Y", "n"),
        *("=", "<<", "2030-01-31"),
    ],
)
def test_scalar_that_any_parser_reads_as_non_string_is_ambiguous(scalar: str) -> None:
    assert not is_unambiguous_string(scalar)


@given(st.text(alphabet="0123456789_:.+-xobeEinfaN", max_size=8))
def test_accepted_integers_and_strings_have_same_type_in_yaml_1_1(word: str) -> None:
    value, reason = resolve_scalar(word)
    tag = yaml.SafeLoader("").resolve(yaml.ScalarNode, word, (True, False))  # type: ignore[no-untyped-call]  # no stub
    if reason is None and isinstance(value, int):
        assert tag == "tag:yaml.org,2002:int"
    if reason is None and isinstance(value, str):
        assert tag in ("tag:yaml.org,2002:str", "tag:yaml.org,2002:merge", "tag:yaml.org,2002:value")
