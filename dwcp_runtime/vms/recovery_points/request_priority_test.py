from concurrent.futures import ThreadPoolExecutor, wait

from dwcp_runtime.vms.recovery_points import request_priority, store_layout
from dwcp_runtime.vms.recovery_points.request_priority import serving_request
from dwcp_runtime.vms.recovery_points.store_layout import list_points


def test_first_read_of_a_history_waits_for_a_request_but_not_forever(store, monkeypatch):
    monkeypatch.setattr(request_priority, "MAX_PAUSE_SECONDS", 3600.0)
    for minute in range(3):
        store.seal(minute)
    store_layout._point_cache.clear()
    with ThreadPoolExecutor(1) as pool:
        with serving_request():
            background = pool.submit(list_points, store.directory, "web-1")
            assert not wait([background], timeout=0.05).done
            assert len(list_points(store.directory, "web-1")) == 3
        assert len(background.result()) == 3
        monkeypatch.setattr(request_priority, "MAX_PAUSE_SECONDS", 0.01)
        store_layout._point_cache.clear()
        with serving_request():
            assert len(pool.submit(list_points, store.directory, "web-1").result()) == 3
