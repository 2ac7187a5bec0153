import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from charts_py.contract.processes import agent_memory
from dwcp_runtime.encoding import page_table
from dwcp_runtime.encoding.conftest import peak_memory
from dwcp_runtime.encoding.page_index import FileVersion, PageIndex
from dwcp_runtime.encoding.page_table import NO_IMAGE, PageTable

IMAGES = st.lists(st.dictionaries(st.integers(0, 40), st.integers(0, 9), max_size=12), max_size=6)


def index(pages):
    return PageIndex(
        version=FileVersion(size=0, mtime_ns=0, inode=0),
        root=bytes(32),
        hashes=np.array(sorted(pages), np.uint64),
        page_numbers=np.array([pages[fingerprint] for fingerprint in sorted(pages)], np.uint32),
    )


def table_of(images):
    table = PageTable.empty()
    for number, pages in enumerate(images):
        table, evicted = table.with_image(number, index(pages), max_pages=1000, others=range(number))
        assert evicted == []
    return table


def content(table):
    rows = zip(table.hashes.tolist(), table.owners.tolist(), table.page_numbers.tolist(), strict=True)
    return {fingerprint: (owner, page_number) for fingerprint, owner, page_number in rows}


def expected_content(images, numbers):
    return {
        fingerprint: (number, page_number)
        for number in numbers
        for fingerprint, page_number in images[number].items()
    }


@pytest.mark.slow
@given(IMAGES)
def test_page_is_owned_by_last_image_that_contains_it(images):
    table = table_of(images)
    expected = expected_content(images, range(len(images)))
    assert content(table) == expected
    owners, page_numbers = table.find(np.arange(41, dtype=np.uint64))
    for fingerprint in range(41):
        assert (owners[fingerprint], page_numbers[fingerprint]) == expected.get(fingerprint, (NO_IMAGE, 0))


@pytest.mark.slow
@given(IMAGES, st.data())
def test_retain_images_reassigns_orphaned_pages_to_first_candidate_or_drops_them(images, data):
    table = table_of(images)
    before = content(table)
    remaining = [number for number in range(len(images)) if data.draw(st.booleans())]
    candidates = [(number, index(images[number])) for number in reversed(remaining)]
    after = content(table.retain_images(remaining, candidates))
    assert after == expected_content(images, remaining)
    assert content(table) == before


def test_retain_images_stops_reading_candidates_when_no_page_is_orphaned():
    table = table_of([{1: 0}, {1: 0, 2: 0}, {2: 0}])

    def candidates():
        yield 1, index({1: 0, 2: 0})
        raise AssertionError("asked without need")

    assert content(table.retain_images([0, 1], candidates())) == {1: (1, 0), 2: (1, 0)}
    assert table.retain_images([0, 1, 2], candidates()) is table


@pytest.mark.slow
@given(IMAGES, st.dictionaries(st.integers(0, 40), st.integers(0, 9), max_size=12), st.integers(12, 40))
def test_oldest_images_are_evicted_until_new_image_fits(images, more, most):
    table = table_of(images)
    number = len(images)
    combined = expected_content([*images, more], range(number + 1))
    before = content(table)
    fitting, evicted = table.with_image(number, index(more), max_pages=most, others=range(number))
    assert content(table) == before
    assert len(fitting) <= most
    assert evicted == list(range(len(evicted)))
    assert content(fitting) == {at: row for at, row in combined.items() if row[0] not in evicted}
    if evicted:
        assert len(fitting) + sum(row[0] == evicted[-1] for row in combined.values()) > most


@pytest.mark.parametrize("shared", [0, 0.5, 0.9, 1])
def test_deriving_a_table_stays_within_memory_budget(shared, monkeypatch):
    monkeypatch.setattr(page_table, "_SEARCH_BATCH_FINGERPRINTS", 1 << 8)
    max_pages = 1 << 16
    budget = max_pages * (agent_memory.INDEXING_PAGE_BYTES - agent_memory.BASELINE_PAGE_BYTES)
    first = int((1 - shared) * max_pages)
    old, new = (
        PageIndex(
            version=FileVersion(size=0, mtime_ns=0, inode=0),
            root=bytes(32),
            hashes=np.arange(start, start + max_pages, dtype=np.uint64),
            page_numbers=np.arange(max_pages, dtype=np.uint32),
        )
        for start in (0, first)
    )
    table, _ = PageTable.empty().with_image(0, old, max_pages=max_pages, others=[])
    assert peak_memory(lambda: table.with_image(1, new, max_pages=max_pages, others=[0])) <= budget
    assert peak_memory(lambda: table.retain_images([], [(1, new)])) <= budget
