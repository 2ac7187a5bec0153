import pytest

from dwcp_runtime.transport.send.retry import Retry
from dwcp_runtime.transport.wire.errors import DwcpError, ErrorCode

LOST = DwcpError(ErrorCode.CLOSED, "lost")


def test_backoff_doubles_up_to_the_maximum_and_resets_on_progress():
    retry = Retry(60.0, 0.0)
    assert [retry.next_delay(LOST, 0.0) for _ in range(8)] == [0.1, 0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0]
    assert retry.next_delay(LOST, 0.0, progressed=True) == 0.1


def test_timeout_counts_from_the_last_progress_and_shortens_the_last_delay():
    retry = Retry(10.0, 0.0)
    retry.next_delay(LOST, 5.0, progressed=True)
    assert retry.next_delay(LOST, 14.9) == pytest.approx(0.1)
    with pytest.raises(DwcpError, match="lost"):
        retry.next_delay(LOST, 15.0)
