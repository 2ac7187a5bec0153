import pytest

from dwcp_runtime.cli.shared.transfer_options import _read_pattern_file


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_pattern_file_from_powershell_is_read(tmp_path, encoding):
    (tmp_path / "patterns").write_bytes("*.key\r\ncafé/\r\n".encode(encoding))
    assert _read_pattern_file("--exclude-from", str(tmp_path / "patterns")) == ["*.key", "café/"]
