from email.utils import formatdate

import pytest

from dwcp_runtime.process.clocks import Clocks

NOW, DAY = 1_800_000_000.0, 86400.0


class FakeClocks:
    """Clocks whose local offset and elapsed time the test controls."""

    def __init__(self):
        self.local_offset = self.elapsed = 0.0
        self.clocks = Clocks(
            "this server",
            local_clock=lambda: NOW + self.local_offset + self.elapsed,
            monotonic=lambda: self.elapsed,
        )

    def observe(self, name, ahead=0.0):
        self.clocks.observe(name, {"Date": formatdate(NOW + ahead + self.elapsed, usegmt=True)})


@pytest.fixture
def fake():
    return FakeClocks()


def test_local_clock_jump_is_outvoted_by_two_remote_clocks_and_reported(fake):
    fake.observe("the store")
    fake.observe("consensus")
    assert (fake.clocks.now(), fake.clocks.problems()) == (NOW, [])
    fake.local_offset, fake.elapsed = 500 * DAY, 5.0
    assert fake.clocks.now() == NOW + 5
    assert fake.clocks.problems() == ["the clock of this server is 500 days ahead; sync it with NTP"]
    fake.local_offset = 0.0
    assert (fake.clocks.now(), fake.clocks.problems()) == (NOW + 5, [])


def test_skewed_remote_clock_is_reported_and_does_not_change_the_time(fake):
    fake.observe("the store", ahead=-2 * DAY)
    fake.observe("consensus")
    assert fake.clocks.now() == NOW
    assert fake.clocks.problems() == ["the clock of the store is 2 days behind; sync it with NTP"]


def test_time_is_unknown_if_the_only_two_clocks_disagree(fake):
    fake.observe("consensus", ahead=-3600)
    assert fake.clocks.now() is None
    assert fake.clocks.problems() == [
        "the clocks of this server and consensus differ by 60 minutes; sync both with NTP"
    ]


def test_skew_of_seconds_is_tolerated(fake):
    fake.observe("consensus", ahead=30)
    fake.observe("the store", ahead=-30)
    assert (fake.clocks.now(), fake.clocks.problems()) == (NOW, [])


@pytest.mark.parametrize("date", [None, "", "yesterday", "Wed, 32 Dec 2026 04:48:17 GMT"])
def test_missing_or_invalid_date_header_is_ignored(fake, date):
    fake.clocks.observe("consensus", {} if date is None else {"Date": date})
    assert fake.clocks.now() == NOW
