from dataclasses import replace
from datetime import UTC, datetime, timedelta
from random import Random

import pytest

from charts_py.contract.settings.dwcp import History
from dwcp_runtime.vms.recovery_points.retention import RetentionCandidate, select_expired

MONDAY = datetime(2026, 12, 21, tzinfo=UTC)
NO_POLICY = History(keep_daily=0)
TWO_HOURS = History(keep_daily=0, min_age_hours=2)


def parse_candidates(notation):
    """Parse a compact notation of recovery points: `DAY/HOUR`, with `!` if damaged.

    `0/10 0/11! 1/9` means Monday at 10:00, Monday at 11:00 (damaged) and Tuesday at 9:00. If the clocks
    disagree, the store's time is followed by `~` and the host's.
    """
    for entry in notation.split():
        times = [parse_time(text) for text in entry.rstrip("!").split("~")]
        yield RetentionCandidate(name=entry, at=times[0], instant=times[-1], intact="!" not in entry)


def parse_time(text):
    day, hour = map(float, text.split("/"))
    return MONDAY + timedelta(days=day, hours=hour)


def retained(notation, *, keep=1, policy=NO_POLICY, **options):
    candidates = list(parse_candidates(notation))
    expired = select_expired(
        candidates, keep=keep, policy=policy, now=candidates[-1].at, idle=timedelta(), **options
    )
    return " ".join(each.name for each in candidates if each not in expired)


@pytest.mark.parametrize(
    ("case", "arrived", "options", "expected"),
    [
        ("the last ones", "0/1 0/2 0/3", {"keep": 2}, "0/2 0/3"),
        ("the newest, even with keep=0", "0/1 0/2", {"keep": 0}, "0/2"),
        (
            "the first of each day",
            "0/1 0/2 1/1 1/2 2/1 2/2",
            {"policy": History(keep_daily=3)},
            "0/1 1/1 2/1 2/2",
        ),
        ("within the minimum age", "0/1 0/2 0/3 0/4 0/5", {"policy": TWO_HOURS}, "0/3 0/4 0/5"),
        ("after a pause beyond the minimum age", "0/1 0/2 9/1 9/1.1", {"policy": TWO_HOURS}, "0/2 9/1 9/1.1"),
        (
            "an intact one from before the minimum age",
            "0/1 0/2 0/3! 0/6",
            {"policy": TWO_HOURS},
            "0/2 0/3! 0/6",
        ),
        ("a clock that was ahead retains nothing forever", "99/1 0/2 0/6", {"policy": TWO_HOURS}, "0/2 0/6"),
        (
            "a clock that was behind exposes nothing",
            "9/1 9/2 0/1 9/2.5",
            {"policy": TWO_HOURS},
            "9/1 9/2 0/1 9/2.5",
        ),
        ("no more days", "0/1 1/1 2/1 2/2", {"policy": History(keep_daily=2)}, "1/1 2/1 2/2"),
        ("only days with points count", "0/1 90/1 91/1", {"policy": History(keep_daily=3)}, "0/1 90/1 91/1"),
        (
            "the first of each hour",
            "0/1 0/1.5 0/2 0/2.5 0/3 0/3.2 0/3.5",
            {"policy": History(keep_hourly=2, keep_daily=0)},
            "0/2 0/3 0/3.5",
        ),
        (
            "a week begins on Monday",
            "5/1 6/1 7/1 8/1 13/1 14/1",
            {"policy": History(keep_weekly=3, keep_daily=0)},
            "5/1 7/1 14/1",
        ),
        (
            "all kinds together",
            "0/1 1/1 2/1 2/2 2/3 2/4",
            {"keep": 2, "policy": History(keep_hourly=3, keep_daily=1, keep_weekly=1)},
            "0/1 2/1 2/2 2/3 2/4",
        ),
        ("damaged points do not count for keep", "0/1 0/2 0/3! 0/4!", {"keep": 2}, "0/1 0/2 0/3! 0/4!"),
        ("old damaged points expire", "0/1! 0/2 0/3", {"keep": 2}, "0/2 0/3"),
        (
            "a damaged point does not represent its day",
            "0/1! 0/2 0/3 1/1",
            {"policy": History(keep_daily=2)},
            "0/1! 0/2 1/1",
        ),
        (
            "a day with only damaged points does not count",
            "0/1 1/1! 1/2! 2/1",
            {"policy": History(keep_daily=2)},
            "0/1 1/1! 1/2! 2/1",
        ),
    ],
)
def test_retention_policy_retains_the_expected_recovery_points(case, arrived, options, expected):
    assert retained(arrived, **options) == expected, case


WEEK = "0/1 1/1 2/1 3/1 4/1 5/1 6/1"


@pytest.mark.parametrize(
    ("case", "arrived", "options", "expected"),
    [
        ("keep=1 leaves the first of the day", "0/1 0/2 0/3 0/4", {}, "0/1 0/4"),
        ("a burst displaces no day", f"{WEEK} 6/2 6/2.1 6/2.2 6/2.3", {}, f"{WEEK} 6/2.3"),
        ("the days count towards keep", f"{WEEK} 6/2 6/3 6/4 6/5", {"keep": 9}, f"{WEEK} 6/4 6/5"),
        ("a long interval retains all of keep", f"{WEEK} 7/1 8/1 9/1", {"keep": 10}, f"{WEEK} 7/1 8/1 9/1"),
        ("a long silence costs one day", f"{WEEK} 90/1 90/2", {}, f"{WEEK[4:]} 90/1 90/2"),
        ("a future date is no new day", f"{WEEK} 6/2~50/1 6/3~99/1", {}, f"{WEEK} 6/3~99/1"),
        ("a past date is no new day", f"{WEEK} 6/2~-50/1 6/3~-99/1", {}, f"{WEEK} 6/3~-99/1"),
        ("fewer copies have longer periods", f"{WEEK} 6/2", {"keep": 3, "week_points": 2}, "0/1 4/1 6/2"),
        ("one copy has no history", WEEK, {"week_points": 0}, "6/1"),
        ("damaged points are no substitute", "0/1! 0/2 0/3 0/4 0/5!", {}, "0/1! 0/2 0/4 0/5!"),
    ],
)
def test_default_without_reflinks_spreads_the_copies_over_the_week(case, arrived, options, expected):
    assert retained(arrived, policy=History(), **options) == expected, case


@pytest.mark.parametrize("seed", range(20))
def test_default_without_reflinks_covers_the_week_with_the_hosts_number_of_copies(seed):
    random = Random(seed)
    week_points = random.choice([1, 2, 3, 7, 7, 7])
    now, stored, first_of_period = MONDAY, [], {}
    for _ in range(40):
        now += timedelta(minutes=random.choice([1, 60, 600, 1500, 20_000]))
        host_error = timedelta(days=random.choice([0, 0, 0, -400, -3, 400]))
        for _ in range(random.choice([1, 1, 12])):
            now += timedelta(seconds=1)
            point = RetentionCandidate(name=str(now), at=now, instant=now + host_error)
            first_of_period.setdefault((now - MONDAY) * week_points // timedelta(weeks=1), point)
            keep = random.choice([1, 1, 2, 24])
            stored.append(point)
            expired = select_expired(
                stored, keep=keep, policy=History(), now=now, idle=timedelta(), week_points=week_points
            )
            stored = [each for each in stored if each not in expired]
            assert {point, *list(first_of_period.values())[-week_points:]} <= set(stored)
            assert len(stored) <= max(keep, week_points + 1)


@pytest.mark.parametrize("jumped", ["365/3.5~0/3.5", "1/3.5~0/3.5", "-365/3.5~0/3.5", "0/3.5~365/3.5"])
@pytest.mark.parametrize("policy", [TWO_HOURS, History(keep_daily=1), History(keep_daily=0, keep_weekly=1)])
def test_jump_of_one_clock_deletes_nothing_that_a_correct_clock_retains(jumped, policy):
    correct = retained("0/1 0/2 0/3 0/3.5", policy=policy).split()[:-1]
    assert set(correct) <= set(retained(f"0/1 0/2 0/3 {jumped}", policy=policy).split())


@pytest.mark.parametrize("later", ["365/{0}~0/{0}", "-365/{0}~0/{0}", "0/{0}~365/{0}", "0/{0}~-365/{0}"])
def test_retention_continues_if_a_clock_stays_wrong(later):
    after_the_jump = [later.format(hour) for hour in (3, 4, 5, 6)]
    assert retained(" ".join(["0/1", "0/2", *after_the_jump]), policy=TWO_HOURS).split() == after_the_jump[1:]


@pytest.mark.parametrize(("idle_hours", "expired_count"), [(0, 0), (1, 1), (720, 2)])
def test_without_a_new_point_only_the_measured_idle_time_counts(idle_hours, expired_count):
    candidates, a_month_later = list(parse_candidates("0/1 0/2 0/3")), parse_time("30/3")
    idle = timedelta(hours=idle_hours)
    expired = select_expired(candidates, keep=1, policy=TWO_HOURS, now=a_month_later, idle=idle)
    assert expired == candidates[:expired_count]


@pytest.mark.parametrize("wrong", ["9000/1~2/1.5 9000/1.1~2/1.6", "-9000/1~2/1.5 -9000/1.1~2/1.6"])
def test_temporarily_wrong_clock_costs_no_day_of_retention(wrong):
    policy = History(keep_daily=3)
    assert retained(f"0/1 1/1 2/1 {wrong} 2/2", policy=policy) == f"0/1 1/1 2/1 {wrong.split()[0]} 2/2"
    # Afterwards, retention continues as usual.
    assert retained(f"1/1 2/1 {wrong} 3/1 3/2 4/1 5/1 6/1", policy=policy) == "4/1 5/1 6/1"


class SimulatedStore:
    """Simulates weeks of arriving and expiring recovery points, on a schedule derived from a seed."""

    def __init__(self, seed):
        self.random = Random(seed)
        self.policy = History(
            keep_hourly=self.random.randrange(5),
            keep_daily=self.random.randrange(1, 9),
            keep_weekly=self.random.randrange(4),
        )
        self.now = MONDAY
        self.stored = []
        self.arrivals = []
        """The true arrival time and the name of every recovery point so far."""
        self.damaged = set()

    def arrive(self, *, ahead=timedelta(0)):
        name = str(len(self.arrivals))
        self.arrivals.append((self.now, name))
        self.stored.append(RetentionCandidate(name=name, at=self.now + ahead, instant=self.now))
        keep = self.random.choice([1, 1, 2, 24])
        expired = select_expired(
            self.stored, keep=keep, policy=self.policy, now=self.stored[-1].at, idle=timedelta()
        )
        self.stored = [each for each in self.stored if each not in expired]
        return keep

    def damage(self):
        number = self.random.randrange(len(self.stored))
        self.stored[number] = replace(self.stored[number], intact=False)
        self.damaged.add(self.stored[number].name)

    def promised(self, period, count):
        """Return the first recovery point of each of the last `count` periods, except damaged ones."""
        first = {}
        for at, name in self.arrivals:
            first.setdefault(period(at), name)
        return (
            {name for name in list(first.values())[-count:] if name not in self.damaged} if count else set()
        )


PERIODS = {
    "keep_hourly": lambda at: (at.date(), at.hour),
    "keep_daily": lambda at: at.date(),
    "keep_weekly": lambda at: at.isocalendar()[:2],
}


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(30))
def test_retention_policy_holds_whatever_a_host_sends_or_requests(seed):
    store = SimulatedStore(seed)
    for _ in range(150):
        store.now += timedelta(minutes=store.random.choice([1, 20, 60, 600, 3000]))
        for _ in range(store.random.choice([1, 1, 1, 30])):
            store.now += timedelta(seconds=1)
            keep = store.arrive()
        stored_names = {each.name for each in store.stored}
        for name, period in PERIODS.items():
            assert store.promised(period, getattr(store.policy, name)) <= stored_names
        # Little else is retained, so that the volume does not fill up.
        limit = store.policy.keep_hourly + store.policy.keep_daily + store.policy.keep_weekly + keep
        assert len(stored_names - store.damaged) <= limit
        if store.random.random() < 0.1:
            store.damage()


@pytest.mark.parametrize("seed", range(30))
def test_wrong_store_clock_costs_at_most_two_days_of_retention(seed):
    store = SimulatedStore(seed)
    store.policy = History(keep_daily=7)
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
        stored_names = {each.name for each in store.stored}
        assert len(store.promised(PERIODS["keep_daily"], 7) - stored_names) <= 2
