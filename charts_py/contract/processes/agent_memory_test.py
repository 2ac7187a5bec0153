from charts_py.contract.processes import agent_memory
from charts_py.contract.schema.quantity import parse


def required_bytes(max_streams: int = 1, volume: str = "1Gi") -> int:
    return agent_memory.required_memory(max_streams=max_streams, volume=volume).nano // 10**9


def test_required_memory_stops_growing_with_volume_at_inventory_page_limit():
    full = agent_memory.INVENTORY_PAGES * agent_memory.PAGE_BYTES
    assert (
        required_bytes(volume=str(full // 2))
        < required_bytes(volume=str(full))
        == required_bytes(volume=str(32 * full))
    )


def test_required_memory_is_rounded_to_whole_mebibytes():
    memory = agent_memory.required_memory(max_streams=512, volume="20Gi")
    assert str(memory).endswith("Mi")
    assert parse(str(memory)) == memory
