from dwcp_runtime.node_agent.reload import Reloader


async def test_change_during_read_is_detected_by_next_refresh(tmp_path):
    path, applied = tmp_path / "dwcp.yaml", []
    path.write_text("first")

    def read(path):
        text = path.read_text()
        path.write_text("the last one")
        return text

    reloader = Reloader("config", path, read, applied.append, on_failure=None)
    path.write_text("second")
    for _ in range(3):
        await reloader.refresh()
    assert applied[:2] == ["second", "the last one"]
