from dataclasses import replace
from datetime import UTC, datetime, timedelta
from random import Random

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points.retention import Arrived, superfluous

MONDAY = datetime(2026, 12, 21, tzinfo=UTC)
NONE = History(keep_daily=0)


def copies(words):
    """`0/10 0/11! 1/9` are of Monday at 10 and 11 o'clock, the second one damaged, and of Tuesday at 9. One
    with `?` is in use."""
    for word in words.split():
        day, hour = map(float, word.rstrip("!?").split("/"))
        yield Arrived(
            place=word,
            at=MONDAY + timedelta(days=day, hours=hour),
            good="!" not in word,
            used="?" in word,
        )


def kept(words, *, keep=1, history=NONE):
    found = list(copies(words))
    gone = superfluous(found, keep=keep, history=history)
    return " ".join(each.place for each in found if each not in gone)


@pytest.mark.parametrize(
    ("what", "arrived", "how", "stay"),
    [
        ("the last ones", "0/1 0/2 0/3", {"keep": 2}, "0/2 0/3"),
        ("the newest, whatever is asked for", "0/1 0/2", {"keep": 0}, "0/2"),
        (
            "the first of each day",
            "0/1 0/2 1/1 1/2 2/1 2/2",
            {"history": History(keep_daily=3)},
            "0/1 1/1 2/1 2/2",
        ),
        ("no more days", "0/1 1/1 2/1 2/2", {"history": History(keep_daily=2)}, "1/1 2/1 2/2"),
        ("only days with copies count", "0/1 90/1 91/1", {"history": History(keep_daily=3)}, "0/1 90/1 91/1"),
        (
            "the first of each hour",
            "0/1 0/1.5 0/2 0/2.5 0/3 0/3.2 0/3.5",
            {"history": History(keep_hourly=2, keep_daily=0)},
            "0/2 0/3 0/3.5",
        ),
        (
            "a week begins on Monday",
            "5/1 6/1 7/1 8/1 13/1 14/1",
            {"history": History(keep_weekly=3, keep_daily=0)},
            "5/1 7/1 14/1",
        ),
        (
            "all kinds together",
            "0/1 1/1 2/1 2/2 2/3 2/4",
            {"keep": 2, "history": History(keep_hourly=3, keep_daily=1, keep_weekly=1)},
            "0/1 2/1 2/2 2/3 2/4",
        ),
        ("damaged ones are none of the last", "0/1 0/2 0/3! 0/4!", {"keep": 2}, "0/1 0/2 0/3! 0/4!"),
        ("old damaged ones go", "0/1! 0/2 0/3", {"keep": 2}, "0/2 0/3"),
        (
            "a damaged one is not the one of its day",
            "0/1! 0/2 0/3 1/1",
            {"history": History(keep_daily=2)},
            "0/1! 0/2 1/1",
        ),
        (
            "a day of damaged ones takes no good one's place",
            "0/1 1/1! 1/2! 2/1",
            {"history": History(keep_daily=2)},
            "0/1 1/1! 1/2! 2/1",
        ),
        ("what is in use stays", "0/1? 0/2 0/3", {}, "0/1? 0/3"),
        (
            "what is in use takes no other one's place",
            "0/1 1/1? 1/2 1/3",
            {"keep": 2, "history": History(keep_daily=2)},
            "0/1 1/1? 1/2 1/3",
        ),
    ],
)
def test_these_stay(what, arrived, how, stay):
    assert kept(arrived, **how) == stay, what


@pytest.mark.parametrize("wrong", ["9000/1 9000/1.1", "-9000/1 -9000/1.1"])
def test_a_clock_that_is_wrong_for_a_while_costs_one_day_and_no_more(wrong):
    history = History(keep_daily=3)
    assert kept(f"0/1 1/1 2/1 {wrong} 2/2", history=history) == f"1/1 2/1 {wrong.split()[0]} 2/2"
    # It goes on as if nothing had been.
    assert kept(f"1/1 2/1 {wrong} 3/1 3/2 4/1 5/1", history=history) == "3/1 4/1 5/1"


class Store:
    """Copies come and go for weeks, by a schedule that a seed gives."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.history = History(
            keep_hourly=self.random.randrange(5),
            keep_daily=self.random.randrange(1, 9),
            keep_weekly=self.random.randrange(4),
        )
        self.now = MONDAY
        self.there = []
        self.ever = []
        """The true time of each copy that came."""
        self.damaged = set()

    def arrive(self, *, ahead=timedelta(0)):
        place = str(len(self.ever))
        self.ever.append((self.now, place))
        self.there.append(Arrived(place=place, at=self.now + ahead))
        keep = self.random.choice([1, 1, 2, 24])
        gone = superfluous(self.there, keep=keep, history=self.history)
        self.there = [each for each in self.there if each not in gone]
        return keep

    def damage(self):
        number = self.random.randrange(len(self.there))
        self.there[number] = replace(self.there[number], good=False)
        self.damaged.add(self.there[number].place)

    def promised(self, period, count):
        """The first copy of each of the last periods, but for those that were damaged since."""
        first = {}
        for at, place in self.ever:
            first.setdefault(period(at), place)
        return (
            {place for place in list(first.values())[-count:] if place not in self.damaged}
            if count
            else set()
        )


KINDS = {
    "keep_hourly": lambda at: (at.date(), at.hour),
    "keep_daily": lambda at: at.date(),
    "keep_weekly": lambda at: at.isocalendar()[:2],
}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
def test_whatever_a_host_sends_and_asks_for_what_the_history_promises_is_there(seed):
    store = Store(seed)
    for _ in range(150):
        store.now += timedelta(minutes=store.random.choice([1, 20, 60, 600, 3000]))
        for _ in range(store.random.choice([1, 1, 1, 30])):
            store.now += timedelta(seconds=1)
            keep = store.arrive()
        there = {each.place for each in store.there}
        for name, period in KINDS.items():
            assert store.promised(period, getattr(store.history, name)) <= there
        # And little else, so that a store doesn't run full.
        most = store.history.keep_hourly + store.history.keep_daily + store.history.keep_weekly + keep
        assert len(there - store.damaged) <= most
        if store.random.random() < 0.1:
            store.damage()


@pytest.mark.parametrize("seed", range(30))
def test_while_the_store_s_clock_is_wrong_no_more_than_two_days_of_the_history_go(seed):
    store = Store(seed)
    store.history = History(keep_daily=7)
    wrong_at = store.random.randrange(20, 40)
    for number in range(60):
        store.now += timedelta(hours=store.random.randrange(1, 30))
        store.arrive()
        if number == wrong_at:
            ahead = timedelta(hours=store.random.randrange(-(10**6), 10**6))
            for _ in range(30):
                # Its hour may end meanwhile, and its day with that.
                store.now += timedelta(minutes=1)
                store.arrive(ahead=ahead)
        there = {each.place for each in store.there}
        assert len(store.promised(KINDS["keep_daily"], 7) - there) <= 2
