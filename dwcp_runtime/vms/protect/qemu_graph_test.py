from dwcp_runtime.vms.protect.qemu_graph import Graph, OwnNodes, graph, hindrance, releases

VDA = "/machine/peripheral/vda/virtio-backend"
OWN = OwnNodes.new()


def drawn(*chain, above=None, **more):
    """A machine with one disk: the node that its device uses, and what is below that in turn."""
    below = dict(zip(chain, (*chain[1:], None), strict=True))
    return Graph(below=below | ({above: chain[0]} if above else {}), attached={VDA: chain[0]}, **more)


def test_a_graph_is_read_from_what_qemu_answers():
    found = graph(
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
    assert found == Graph(
        below={"disk": "file", "file": None},
        attached={VDA: "disk", "/machine/peripheral/sda": "theirs"},
        jobs=["backup job nightly"],
        views=["theirs"],
    )


def test_nothing_is_put_in_while_others_work_with_the_disks():
    assert hindrance(drawn("disk", "file")) is None
    assert "backup job nightly" in hindrance(drawn("disk", jobs=["backup job nightly"]))
    assert "block node theirs" in hindrance(drawn("theirs", "disk", views=["theirs"]))
    assert OWN.top in hindrance(drawn(OWN.top, OWN.bottom, "disk")), "what a killed run left is still there"


def test_a_device_gets_the_disk_back_that_is_below_ours_now():
    for chain in ([OWN.top, OWN.bottom], [OWN.top, OWN.filter, OWN.bottom]):
        (found,) = releases(drawn(*chain, "mirrored", "file"))
        assert (found.device, found.own, found.disk) == (VDA, OWN, "mirrored")


def test_a_device_keeps_ours_while_others_work_with_its_disk():
    chain = (OWN.top, OWN.bottom, "disk")
    assert releases(drawn(*chain))
    assert not releases(drawn(*chain, jobs=["mirror job away"]))
    assert not releases(drawn(*chain, above="#block1")), "a filter that QEMU hides from the device"


def test_a_name_that_looks_like_ours_makes_no_node_ours():
    assert drawn(OWN.top).own() == (OWN,)
    for name in ("dwcp-backups", "dwcp-top-0123456789abcdef", f"{OWN.top}0"):
        assert not drawn(name).own()
        assert hindrance(drawn(name, "disk")) is None


def test_names_of_own_nodes_fit_into_qemu():
    assert all(len(name) <= 31 for name in vars(OWN).values())
