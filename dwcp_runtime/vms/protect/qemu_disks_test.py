from dwcp_runtime.vms.protect.qemu_disks import disks, variables

VIRTIO = "/machine/peripheral/vda/virtio-backend"


def image(top, *below):
    facts = {"virtual-size": 1 << 20, "format": top, "filename": f"/{len(below)}"}
    return {**facts, "backing-image": image(*below)} if below else facts


def block(qdev, node, *, device="", removable=False, bitmaps=(), read_only=False, formats=("raw",)):
    facts = {"node-name": node, "ro": read_only, "image": image(*formats), "dirty-bitmaps": bitmaps}
    return {"qdev": qdev, "device": device, "removable": removable, **({"inserted": facts} if node else {})}


def bitmap(name, *, recording=True, **more):
    return {"name": name, "recording": recording, **more}


def names(*blocks):
    return [each.name for each in disks(blocks)]


def test_a_disk_is_called_after_its_device_else_after_its_drive_else_by_a_number():
    assert names(block(VIRTIO, "a")) == ["vda"]
    assert names(block("sda", "a")) == ["sda"]
    assert names(block("/machine/peripheral-anon/device[0]", "a", device="virtio0")) == ["virtio0"]
    anonymous = "/machine/peripheral-anon/device[{}]/virtio-backend"
    assert names(*(block(anonymous.format(n), "abc"[n]) for n in range(3))) == ["disk0", "disk1", "disk2"]
    assert names(block("vda", "a"), block(VIRTIO, "b", device="vda")) == ["vda", "disk0"], "none twice"


def test_drives_whose_medium_can_be_taken_out_are_no_disks():
    assert names(block("cd", "a", removable=True), block("empty", None), block("sda", "b")) == ["sda"]


def test_the_chips_of_uefi_are_no_disks():
    flash = [block(f"/machine/{name}", name) for name in ("system.flash0", "system.flash1", "virt.flash0")]
    assert names(*flash, block("sda", "b")) == ["sda"]


def test_the_variables_of_uefi_are_in_the_last_chip_that_is_written_to():
    program, own, more = (f"/machine/system.flash{number}" for number in range(3))
    assert variables([block(program, "a", read_only=True), block(own, "b"), block("sda", "c")]) == "b"
    assert variables([block(program, "both")]) == "both"
    assert variables([block(more, "c"), block(own, "b")]) == "c"
    assert variables([block(program, "a", read_only=True), block(own, None), block("sda", "b")]) is None


def test_image_below_a_filter_is_not_a_backing_image():
    (disk,) = disks([block(VIRTIO, "a", formats=("throttle", "qcow2", "qcow2", "raw"))])
    layers = [(layer.path, layer.is_backing) for layer in disk.layers]
    assert layers == [("/3", False), ("/2", False), ("/1", True), ("/0", True)]


def test_only_marks_that_still_record_count():
    marks = [
        bitmap("good"),
        bitmap("stopped", recording=False),
        bitmap("broken", inconsistent=True),
        {"recording": True},
    ]
    (found,) = disks([block(VIRTIO, "a", bitmaps=marks)])
    assert found.marks == {"good"}
