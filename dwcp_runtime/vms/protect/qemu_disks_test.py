from dwcp_runtime.vms.protect.qemu_disks import nvram_node, parse_disks

VIRTIO = "/machine/peripheral/vda/virtio-backend"


def image(top, *below):
    info = {"virtual-size": 1 << 20, "format": top, "filename": f"/{len(below)}"}
    return {**info, "backing-image": image(*below)} if below else info


def block(qdev, node, *, device="", removable=False, bitmaps=(), read_only=False, formats=("raw",)):
    info = {"node-name": node, "ro": read_only, "image": image(*formats), "dirty-bitmaps": bitmaps}
    return {"qdev": qdev, "device": device, "removable": removable, **({"inserted": info} if node else {})}


def bitmap(name, *, recording=True, **fields):
    return {"name": name, "recording": recording, **fields}


def names(*blocks):
    return [each.name for each in parse_disks(blocks)]


def test_disk_is_named_after_device_then_drive_then_number():
    assert names(block(VIRTIO, "a")) == ["vda"]
    assert names(block("sda", "a")) == ["sda"]
    assert names(block("/machine/peripheral-anon/device[0]", "a", device="virtio0")) == ["virtio0"]
    anonymous = "/machine/peripheral-anon/device[{}]/virtio-backend"
    assert names(*(block(anonymous.format(n), "abc"[n]) for n in range(3))) == ["disk0", "disk1", "disk2"]
    assert names(block("vda", "a"), block(VIRTIO, "b", device="vda")) == ["vda", "disk0"], "names are unique"


def test_removable_drives_are_not_disks():
    assert names(block("cd", "a", removable=True), block("empty", None), block("sda", "b")) == ["sda"]


def test_uefi_flash_chips_are_not_disks():
    flash = [block(f"/machine/{name}", name) for name in ("system.flash0", "system.flash1", "virt.flash0")]
    assert names(*flash, block("sda", "b")) == ["sda"]


def test_nvram_node_is_last_writable_flash_chip():
    code, nvram, extra = (f"/machine/system.flash{number}" for number in range(3))
    assert nvram_node([block(code, "a", read_only=True), block(nvram, "b"), block("sda", "c")]) == "b"
    assert nvram_node([block(code, "both")]) == "both"
    assert nvram_node([block(extra, "c"), block(nvram, "b")]) == "c"
    assert nvram_node([block(code, "a", read_only=True), block(nvram, None), block("sda", "b")]) is None


def test_image_below_a_filter_is_not_a_backing_image():
    (disk,) = parse_disks([block(VIRTIO, "a", formats=("throttle", "qcow2", "qcow2", "raw"))])
    layers = [(layer.path, layer.is_backing) for layer in disk.layers]
    assert layers == [("/3", False), ("/2", False), ("/1", True), ("/0", True)]


def test_only_recording_and_consistent_bitmaps_are_usable():
    bitmaps = [
        bitmap("good"),
        bitmap("stopped", recording=False),
        bitmap("broken", inconsistent=True),
        {"recording": True},
    ]
    (disk,) = parse_disks([block(VIRTIO, "a", bitmaps=bitmaps)])
    assert disk.bitmaps == {"good"}
