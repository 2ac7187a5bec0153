from dwcp_runtime.vms.protect.host_encryption import any_is_dm_crypt, has_dm_crypt_layer


def device(directory, uuid=None, below=None):
    """Create the sysfs directory of a block device. Only the device mapper's devices have a UUID."""
    (directory / "slaves").mkdir(parents=True)
    if uuid is not None:
        (directory / "dm").mkdir()
        (directory / "dm/uuid").write_text(f"{uuid}\n")
    if below is not None:
        (directory / "slaves" / below.name).symlink_to(below)
    return directory


def test_dm_crypt_is_found_below_other_devices(tmp_path):
    disk = device(tmp_path / "sda")
    luks = device(tmp_path / "dm-0", "CRYPT-LUKS2-0123-data", below=disk)
    verity = device(tmp_path / "dm-1", "CRYPT-VERITY-0123-root", below=disk)
    on_luks = device(tmp_path / "dm-2", "LVM-a", below=luks)
    on_disk = device(tmp_path / "dm-3", "LVM-b", below=disk)
    assert list(filter(has_dm_crypt_layer, [disk, luks, verity, on_luks, on_disk])) == [luks, on_luks]


def test_files_and_network_disks_are_not_dm_crypt_devices():
    assert not any_is_dm_crypt([__file__, None, "rbd:pool/image", "json:" + "x" * 5000])
