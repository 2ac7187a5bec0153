import random

import pytest

from dwcp_runtime.encoding.encoder import REFERENCES_ONLY
from dwcp_runtime.encoding.level_selector import PROBE_SHARE, LevelSelector

BLOCK = 1 << 20
GIGA = 1e9
MEGA = 1e6

# The simulated bytes per CPU second and compression ratio of each level. The selector does not know them.
ACTUAL_PERFORMANCE = {
    None: (2500 * MEGA, 1.0),
    REFERENCES_ONLY: (1200 * MEGA, 1.0),
    1: (340 * MEGA, 2.6),
    2: (290 * MEGA, 2.75),
    3: (210 * MEGA, 2.9),
    5: (105 * MEGA, 3.05),
    6: (85 * MEGA, 3.15),
    9: (45 * MEGA, 3.25),
    12: (20 * MEGA, 3.3),
    15: (9 * MEGA, 3.35),
    19: (3 * MEGA, 3.6),
}

# The same for the second version of a system image whose first version both peers have.
SECOND_VERSION = {
    None: (2500 * MEGA, 1.0),
    REFERENCES_ONLY: (1700 * MEGA, 1 / 0.29),
    3: (460 * MEGA, 1 / 0.089),
    5: (330 * MEGA, 1 / 0.086),
    6: (240 * MEGA, 1 / 0.084),
    9: (150 * MEGA, 1 / 0.083),
}


class Simulation:
    """A simulated link and CPUs.

    A batch of eight blocks takes as long as the slower of encoding and sending.
    """

    def __init__(
        self,
        *,
        link,
        threads=2,
        speed=1.0,
        ratio=1.0,
        noise=0.0,
        waste=1.0,
        performance=None,
        starved=0,
        seed=5,
    ):
        self.link, self.threads, self.speed, self.ratio = link, threads, speed, ratio
        self.noise, self.waste = noise, waste
        self.performance = performance
        self.starved = starved
        """Other programs leave only `1 / starved` of the CPU, which also slows down sending."""
        self.rng = random.Random(seed)
        self.sent = 0.0

    def block(self, level):
        if self.performance:
            speed, ratio = self.performance[level]
            return BLOCK / ratio, BLOCK / speed
        speed, ratio = ACTUAL_PERFORMANCE[level]
        share = 1.0 if level is None or level == REFERENCES_ONLY else min(1.0, 1 / (ratio * self.ratio))
        share = min(1.0, share * (1 + self.noise * self.rng.uniform(-1, 1)))
        return BLOCK * share, BLOCK / speed / self.speed * (1 + self.noise * self.rng.uniform(-1, 1))

    def fixed_level_rate(self, level):
        speed, ratio = ACTUAL_PERFORMANCE[level]
        ratio = 1.0 if level is None or level == REFERENCES_ONLY else max(1.0, ratio * self.ratio)
        return min(self.link * ratio, self.threads / self.waste * speed * self.speed)

    def best_fixed_rate(self, ceiling):
        return max(
            self.fixed_level_rate(level) for level in ACTUAL_PERFORMANCE if level is None or level <= ceiling
        )

    def run(self, selector, blocks):
        """Simulate `blocks` blocks and return the throughput in file bytes per second."""
        seconds = 0.0
        for _ in range(blocks // 8):
            wire = cpu = 0.0
            for _ in range(8):
                level = selector.next()
                sent, spent = self.block(level)
                selector.observe(level, BLOCK, int(sent), spent)
                wire, cpu = wire + sent, cpu + spent
            self.sent += wire
            sending, encoding = wire / self.link, cpu * self.waste / self.threads
            if self.starved:
                sending *= self.rng.uniform(0.9, self.starved)
                encoding *= self.rng.uniform(1, 2 * self.starved)
            elapsed = max(sending, encoding)
            selector.link(wire / elapsed, limited_by_encoder=encoding > sending, seconds=elapsed)
            seconds += elapsed
        return blocks * BLOCK / seconds


SCENARIOS = [
    pytest.param({"link": link * MEGA / 8, "threads": threads, "speed": speed, "ratio": ratio}, id=name)
    for name, link, threads, speed, ratio in [
        ("a 50 Mbit/s line", 50, 2, 1, 1),
        ("a 200 Mbit/s line", 200, 2, 1, 1),
        ("a 1 Gbit/s line", 1000, 2, 1, 1),
        ("a 1 Gbit/s line and slow CPUs", 1000, 1, 0.5, 1),
        ("a 2.5 Gbit/s line", 2500, 2, 1, 1),
        ("a 10 Gbit/s line", 10000, 2, 1, 1),
        ("a 10 Gbit/s line and many CPUs", 10000, 16, 1, 1),
        ("a 40 Gbit/s line", 40000, 2, 1, 1),
        ("loopback", 200000, 2, 1, 1),
        ("content that hardly compresses", 1000, 2, 1, 0.4),
        ("content that compresses well", 1000, 2, 2, 4),
    ]
]


@pytest.mark.parametrize("world", SCENARIOS)
@pytest.mark.parametrize("ceiling", [1, 9, 19])
@pytest.mark.parametrize("noise", [0.0, 0.4])
def test_selector_reaches_90_percent_of_best_fixed_level_within_320_blocks(world, ceiling, noise):
    selector = LevelSelector(ceiling=ceiling, threads=world["threads"])
    world = Simulation(**world, noise=noise)
    world.run(selector, 320)
    assert world.run(selector, 640) >= 0.9 * world.best_fixed_rate(ceiling)


@pytest.mark.parametrize("link", [1 * GIGA, 2.5 * GIGA, 25 * GIGA])
def test_fast_link_loses_at_most_the_probe_budget_compared_with_raw(link):
    world = Simulation(link=link, threads=2, speed=0.5)
    selector = LevelSelector(ceiling=9, threads=2)
    world.run(selector, 160)
    assert selector.level is None
    assert world.run(selector, 4000) >= world.fixed_level_rate(None) * (1 - PROBE_SHARE - 0.001)


def share_of_second_version(link, starved, *, seed):
    """Return the fraction of a 1.5 GiB disk image that is sent over the link."""
    selector = LevelSelector(ceiling=9, threads=2, references=True)
    selector.link(25e6, limited_by_encoder=False, seconds=0.25)
    world = Simulation(link=link, performance=SECOND_VERSION, starved=starved, seed=seed)
    world.run(selector, 1224)
    return world.sent / (1224 * BLOCK)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("starved", [1, 2, 4, 8, 16])
@pytest.mark.parametrize("link", [8 * MEGA, 25 * MEGA, 40 * MEGA])
def test_cpu_contention_barely_changes_delta_size_on_slow_link(link, starved, seed):
    at_level_5 = 0.086
    assert share_of_second_version(link, starved, seed=seed) <= at_level_5 * 1.02


def test_level_that_is_slower_by_wire_bytes_alone_is_never_probed():
    selector = LevelSelector(ceiling=3, threads=2, references=True)
    selector.link(25 * MEGA, limited_by_encoder=False, seconds=0.25)
    world = Simulation(link=25 * MEGA, performance=SECOND_VERSION)

    levels = set()
    for _ in range(1000):
        level = selector.next()
        levels.add(level)
        selector.observe(level, BLOCK, *map(float, world.block(level)))
    assert None not in levels
    assert REFERENCES_ONLY not in levels


def test_idle_cpus_improve_delta_compression_on_slow_link():
    assert share_of_second_version(25 * MEGA, 1, seed=1) <= 0.0858


def test_possibly_fast_link_starts_raw_until_first_report():
    assert LevelSelector(ceiling=9, threads=2).next() == 1
    selector = LevelSelector(ceiling=9, threads=2, fast=True)
    assert selector.next() is None
    selector.link(25 * MEGA, limited_by_encoder=False, seconds=0.25)
    assert selector.level is not None


def test_level_never_exceeds_ceiling():
    world = Simulation(link=1 * MEGA, threads=8)
    selector = LevelSelector(ceiling=4, threads=8)
    world.run(selector, 320)
    assert selector.level == 3
    assert {level for level in (selector.next() for _ in range(400)) if level is not None} <= {2, 3}


def test_selector_switches_to_raw_on_fast_link_and_back_on_slow_link():
    selector = LevelSelector(ceiling=9, threads=2)
    slow, fast = Simulation(link=25 * MEGA), Simulation(link=3 * GIGA)
    slow.run(selector, 200)
    assert selector.level >= 5
    fast.run(selector, 120)
    assert selector.level is None
    slow.run(selector, 80)
    assert slow.run(selector, 160) >= 0.9 * slow.best_fixed_rate(9)


def test_selector_adapts_to_changing_content():
    selector = LevelSelector(ceiling=9, threads=2)
    for ratio in (1.0, 0.35, 2.0, 0.35, 1.0):
        world = Simulation(link=125 * MEGA, ratio=ratio, noise=0.2)
        world.run(selector, 320)
        assert world.run(selector, 320) >= 0.9 * world.best_fixed_rate(9)


def test_faster_link_is_detected_while_encoder_is_the_bottleneck():
    selector = LevelSelector(ceiling=9, threads=1)
    Simulation(link=100 * MEGA, threads=1, speed=0.5).run(selector, 320)
    assert selector.level is not None
    faster = Simulation(link=400 * MEGA, threads=1, speed=0.5)
    faster.run(selector, 3200)
    assert faster.run(selector, 640) >= 0.9 * faster.best_fixed_rate(9)


@pytest.mark.parametrize("link", [200 * MEGA, 400 * MEGA])
@pytest.mark.parametrize("waste", [4.0, 8.0])
def test_selector_adapts_to_low_cpu_efficiency(link, waste):
    world = Simulation(link=link, threads=8, waste=waste)
    selector = LevelSelector(ceiling=9, threads=8)
    world.run(selector, 320)
    assert world.run(selector, 640) >= 0.9 * world.best_fixed_rate(9)


def test_selector_does_not_oscillate_between_similar_levels():
    world = Simulation(link=125 * MEGA, noise=0.3)
    selector = LevelSelector(ceiling=9, threads=2)
    world.run(selector, 320)
    changes, last = 0, selector.level
    for _ in range(80):
        world.run(selector, 8)
        changes += selector.level != last
        last = selector.level
    assert changes <= 8


def test_slow_receiver_selects_cheapest_level():
    world = Simulation(link=25 * MEGA)
    selector = LevelSelector(ceiling=9, threads=2)
    world.run(selector, 320)
    assert selector.level >= 3
    selector.sink(20 * MEGA)
    assert selector.level is None
    selector.sink(None)
    world.run(selector, 320)
    assert selector.level >= 3


def test_empty_reports_are_ignored():
    selector = LevelSelector(ceiling=3, threads=1)
    selector.observe(1, 0, 0, 0.0)
    selector.link(0.0, limited_by_encoder=True, seconds=0.25)
    assert selector.level == 1
    assert selector.rate(1) == pytest.approx(300 * MEGA)
