import pytest

from charts_py.contract.program.wording import format_size


@pytest.mark.parametrize(
    ("count", "text"),
    [
        (0, "0 B"),
        (999, "999 B"),
        (1024, "1 KiB"),
        (1536, "1.5 KiB"),
        (1 << 30, "1 GiB"),
        (5 << 50, "5120 TiB"),
    ],
)
def test_size_is_formatted_with_three_digits_and_a_binary_unit(count, text):
    assert format_size(count) == text
