from dwcp_runtime.vms.protect.qemu_graph import (
    BlockGraph,
    ViewNodes,
    busy_reason,
    parse_graph,
    possible_releases,
)

VDA = "/machine/peripheral/vda/virtio-backend"
NODES = ViewNodes.new()


def make_graph(*chain, above=None, **fields):
    """Build the graph of a VM with one disk. `chain` starts with the node that the device uses."""
    below = dict(zip(chain, (*chain[1:], None), strict=True))
    return BlockGraph(below=below | ({above: chain[0]} if above else {}), attached={VDA: chain[0]}, **fields)


def test_graph_is_parsed_from_qmp_responses():
    parsed = parse_graph(
        [
            {"qdev": VDA, "inserted": {"node-name": "disk", "drv": "qcow2"}},
            {"qdev": "sda", "inserted": {"node-name": "theirs", "drv": "copy-before-write"}},
            {"qdev": "cd"},
            {"device": "no-device", "inserted": {"node-name": "file", "drv": "file"}},
        ],
        [{"node-name": "disk", "parent": {"node-name": "file"}}, {"node-name": "file"}],
        [
            {"id": "nightly", "type": "backup", "status": "running"},
            {"id": "over", "type": "mirror", "status": "concluded"},
        ],
    )
    assert parsed == BlockGraph(
        below={"disk": "file", "file": None},
        attached={VDA: "disk", "/machine/peripheral/sda": "theirs"},
        jobs=["backup job nightly"],
        views=["theirs"],
    )


def test_foreign_jobs_views_and_leftover_nodes_block_a_sync():
    assert busy_reason(make_graph("disk", "file")) is None
    assert "backup job nightly" in busy_reason(make_graph("disk", jobs=["backup job nightly"]))
    assert "block node theirs" in busy_reason(make_graph("theirs", "disk", views=["theirs"]))
    assert NODES.top in busy_reason(make_graph(NODES.top, NODES.bottom, "disk")), (
        "the nodes of a killed run remain"
    )


def test_device_is_reattached_to_disk_currently_below_our_nodes():
    for chain in ([NODES.top, NODES.bottom], [NODES.top, NODES.filter, NODES.bottom]):
        (release,) = possible_releases(make_graph(*chain, "mirrored", "file"))
        assert (release.device, release.nodes, release.disk) == (VDA, NODES, "mirrored")


def test_device_is_not_reattached_while_another_program_uses_its_disk():
    chain = (NODES.top, NODES.bottom, "disk")
    assert possible_releases(make_graph(*chain))
    assert not possible_releases(make_graph(*chain, jobs=["mirror job away"]))
    assert not possible_releases(make_graph(*chain, above="#block1")), (
        "a filter that QEMU hides from the device"
    )


def test_node_with_similar_name_but_no_checksum_is_not_ours():
    assert make_graph(NODES.top).view_nodes() == (NODES,)
    for name in ("dwcp-backups", "dwcp-top-0123456789abcdef", f"{NODES.top}0"):
        assert not make_graph(name).view_nodes()
        assert busy_reason(make_graph(name, "disk")) is None


def test_node_names_fit_qemu_length_limit():
    assert all(len(name) <= 31 for name in vars(NODES).values())
