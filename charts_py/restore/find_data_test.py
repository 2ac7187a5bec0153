import pytest

from charts_py.restore.find_data import find_data


def test_new_file_system_is_empty(tmp_path):
    (tmp_path / "lost+found").mkdir()
    (tmp_path / ".snapshots").mkdir()
    (tmp_path / ".snapshot/hourly").mkdir(parents=True)
    assert find_data(tmp_path) == ""


@pytest.mark.parametrize("path", [".hidden", "photos/empty", "lost+found/#12", "lost+found"])
def test_file_of_any_size_is_data(tmp_path, path):
    (tmp_path / path).parent.mkdir(exist_ok=True)
    (tmp_path / path).touch()
    assert find_data(tmp_path) == repr(path.partition("/")[0])


@pytest.mark.parametrize("offset", [1080, (1 << 30) - 512])
def test_device_has_data_if_either_end_has_a_signature(tmp_path, offset):
    device = tmp_path / "device"
    with device.open("wb") as file:
        file.truncate(1 << 30)
        assert not find_data(device)
        file.seek(offset)
        file.write(b"\x53\xef")
    assert find_data(device)
