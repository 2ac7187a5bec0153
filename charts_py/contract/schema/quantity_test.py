from fractions import Fraction

import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.schema.quantity import canonical, parse, total


@pytest.mark.parametrize(
    ("written", "stored"),
    [
        ("1000m", "1"),
        ("0.5", "500m"),
        ("500m", "500m"),
        ("16", "16"),
        ("2000", "2k"),
        ("1600", "1600"),
        ("1024Mi", "1Gi"),
        ("1000Mi", "1000Mi"),
        ("1.5Gi", "1536Mi"),
        ("0.5Ki", "512"),
        ("1024", "1024"),
        ("1.5m", "1500u"),
        ("0Gi", "0"),
        ("1000000k", "1G"),
    ],
)
def test_canonical_matches_form_stored_by_api_server(written: str, stored: str):
    assert canonical(written) == stored


@given(st.integers(0, 10**6), st.sampled_from(["", "m", "k", "M", "G", "Ki", "Mi", "Gi", "Ti"]))
def test_canonical_preserves_amount_and_is_idempotent(number: int, suffix: str):
    written = f"{number}{suffix}"
    assert parse(canonical(written)).nano == parse(written).nano
    assert canonical(canonical(written)) == canonical(written)


@pytest.mark.parametrize(
    ("written", "equal"),
    [
        ("2e10", "20G"),
        ("2E10", "20G"),
        ("2E", "2000P"),
        ("5e-3", "5m"),
        ("10.0625Gi", "10304Mi"),
        ("100u", "0.1m"),
        ("0.1n", "1n"),
        ("+.5", "500m"),
        ("1.G", "1G"),
        ("-1.5", "-1500m"),
    ],
)
def test_parse_reads_every_notation_of_kubernetes(written: str, equal: str):
    assert parse(written).nano == parse(equal).nano != 0


@pytest.mark.parametrize("text", ["", "1e", "1e3Ki", "1K", "1e99999999", "1 Gi", "Gi", "1gi", "1Gi\n"])
def test_parse_rejects_invalid_quantity(text: str):
    with pytest.raises(ValueError, match="is not a valid quantity"):
        parse(text)


def test_sums_and_products_are_exact():
    assert str(total([parse("16").times(101), parse("500m"), parse("100m").times(3)])) == "1616800m"
    assert str(parse("1").times(Fraction(11, 10))) == "1100m"
    assert str(total([parse("1Gi"), parse("512Mi")])) == "1536Mi"
    assert str(parse("1500m").rounded_up()) == "2"
    assert str(parse("1.3Gi").rounded_up()) == "1332Mi"
