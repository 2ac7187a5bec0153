from bench.vm import failover, incremental_sync, large_disk
from bench.vm.failover import Answer
from bench.vm.replicators import Copied


def copied(**figures):
    return Copied(**{"wire": 1000, "seconds": 2.0, "age": 1.0, "cpu": 0.5} | figures)


def words(section):
    return {each.goal: each.word for each in section.verdicts}


def test_a_figure_behind_the_other_ways_is_shown_as_lost():
    ours = [copied(cpu=0.6), copied(cpu=0.7), copied(cpu=9.0)]
    found = incremental_sync.section({"idle": {"a": ours, "b": [copied()]}})
    assert [goal for goal, word in words(found).items() if word == "LOST"] == ["idle: no more CPU"]
    assert "- **LOST**: idle: no more CPU: 140% of" in found.text("then")


def test_only_an_idle_machine_has_to_be_copied_within_two_seconds():
    old = [copied(age=3.0)]
    found = incremental_sync.section({load: {"a": old, "b": old} for load in ("idle", "busy")})
    (lost,) = (each for each in found.verdicts if not each.reached)
    assert "at most 2 s" in lost.goal


def test_what_was_given_up_counts_as_no_sooner_than_that():
    thin = {20: Answer(4.0, 9.0), 200: Answer(5.0, 12.0)}
    found = failover.answers_section(thin, {20: Answer(80.0, 85.0), 200: Answer(240.0, None, fetched=0.3)}, 3)
    assert list(words(found).values()) == ["LOST", "LOST", "reached"]
    assert "under 5.0%" in found.text("")


def test_the_way_home_is_compared_with_a_first_copy():
    first = {"sent": 1000, "seconds": 1.0}
    ways = {load: (first, first | {"sent": size}) for load, size in (("a", 99), ("b", 100))}
    assert list(words(failover.home_section(ways)).values()) == ["reached", "LOST"]


def test_large_disk_goals_are_lost_at_their_limits():
    costs = {
        (large_disk.UNCHANGED, "ext4"): large_disk.Cost(written=(8 << 20) - 1, allocated=0),
        (large_disk.UNCHANGED, "XFS"): large_disk.Cost(written=8 << 20, allocated=0),
    }
    growing = large_disk.MemoryUse(sender=199_000_000, store=range(100_000_000, 130_000_000, 1_000_000))
    found = large_disk.section(costs, 1 << 29, growing)
    assert list(words(found).values()) == ["reached", "LOST", "LOST", "reached", "LOST"]
