import pytest

from charts_py.hub.diagnosis.inspector import inspection_deadline


@pytest.mark.parametrize(
    ("now", "login", "expected"), [(0.4, 0.1, 2), (1.5, 0.1, 2.2), (3, 1, 6), (40, 30, 45)]
)
def test_only_a_slow_login_extends_the_wait_for_regions(now, login, expected):
    assert inspection_deadline(started=0, now=now, login_seconds=login) == pytest.approx(expected)
