import shutil

import pytest
from hypothesis import given
from hypothesis import strategies as st

from dwcp_runtime.transport.receive.budgets import DiskSpace, MemoryBudget
from dwcp_runtime.transport.wire.errors import DwcpError


def test_first_transfer_leaves_one_buffer_for_each_other_transfer():
    budget = MemoryBudget(lambda: 100, transfers=20)
    first = budget.admit(1)
    assert first.grow(90) == 80
    quotas = [budget.admit(1) for _ in range(20)]
    assert None not in quotas
    assert budget.admit(1) is None


def test_at_most_half_of_the_budget_is_reserved_for_other_transfers():
    budget = MemoryBudget(lambda: 100, transfers=64)
    assert budget.admit(10).grow(100) == 5
    assert budget.admit(101) is None


@given(st.lists(st.tuples(st.integers(0, 9), st.integers(1, 40), st.booleans()), max_size=60))
def test_allocated_memory_never_exceeds_the_budget(steps):
    budget = MemoryBudget(lambda: 100, transfers=8)
    quotas = {}
    for number, amount, closes in steps:
        if number not in quotas:
            quotas[number] = (budget.admit(1 + number), 1 + number)
        quota, _ = quotas[number]
        if quota is None or closes:
            del quotas[number]
            if quota is not None:
                quota.close()
                quota.close()
        else:
            quota.grow(amount)
        held = sum(quota.count * size for quota, size in quotas.values() if quota is not None)
        assert held == budget.allocated <= 100


def test_second_file_is_refused_if_both_do_not_fit_on_the_disk(tmp_path):
    space = DiskSpace(tmp_path)
    two_thirds = shutil.disk_usage(tmp_path).free * 2 // 3
    space.reserve(b"a", "a.img", lambda: two_thirds)
    with pytest.raises(DwcpError, match=r"^no-space: .*other transfers still need"):
        space.reserve(b"b", "b.img", lambda: two_thirds)
    space.release(b"a")
    space.reserve(b"b", "b.img", lambda: two_thirds)


def test_disk_reservation_shrinks_as_data_arrives(tmp_path):
    space = DiskSpace(tmp_path)
    remaining = [shutil.disk_usage(tmp_path).free * 2 // 3]
    space.reserve(b"a", "a.img", lambda: remaining[0])
    remaining[0] = 0
    space.reserve(b"b", "b.img", lambda: shutil.disk_usage(tmp_path).free * 2 // 3)
