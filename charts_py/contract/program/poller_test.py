from charts_py.contract.program.poller import Poller


class Clock:
    time = 0.0

    def sleep(self, seconds):
        self.time += seconds

    def poller(self, timeout, interval, **options):
        return Poller(timeout, interval, now=lambda: self.time, sleep=self.sleep, **options)


def test_attempts_start_at_once_and_end_at_the_timeout():
    clock = Clock()
    assert [clock.time for _ in clock.poller(5, 2)] == [0, 2, 4, 5]


def test_timeout_of_zero_allows_one_attempt():
    poller = Clock().poller(0, 2)
    assert [poller.is_expired for _ in poller] == [True]


def test_pauses_grow_up_to_the_limit():
    clock = Clock()
    assert [clock.time for _ in clock.poller(21, 4, max_interval=6)] == [0, 4, 9, 15, 21]


def test_restarted_timeout_counts_from_that_attempt():
    clock = Clock()
    poller = clock.poller(3, 1)
    for _ in poller:
        if clock.time == 2:
            poller.restart_timeout()
    assert clock.time == 5
