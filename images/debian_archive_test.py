import io
import tarfile

import pytest

from charts_py.contract.program.user_error import UserError
from images import debian_archive, file_tree
from images.debian_archive import Package


def make_tar(*members):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w:xz") as archive:
        for name, kind, content in members:
            member = tarfile.TarInfo(name)
            member.type = kind
            member.mode = 0o4755
            data = content if kind == tarfile.REGTYPE else b""
            member.size = len(data)
            member.linkname = "" if data else content.decode()
            archive.addfile(member, io.BytesIO(data))
    return stream.getvalue()


def make_deb(*members, control=b"Package: tool\nVersion: 1:2.0-1\nDescription: does it\n well\n"):
    ar_members = {
        "debian-binary": b"2.0\n",
        "control.tar.xz": make_tar(("./control", tarfile.REGTYPE, control)),
        "data.tar.xz": make_tar(*members),
    }
    deb = b"!<arch>\n"
    for name, data in ar_members.items():
        deb += f"{name:<16}{0:<12}{0:<6}{0:<6}{100644:<8}{len(data):<10}`\n".encode() + data
        deb += b"\n" * (len(data) % 2)
    return deb


def test_package_files_are_read_with_merged_usr_paths():
    unpacked = debian_archive.read(
        make_deb(
            ("./", tarfile.DIRTYPE, b""),
            ("./lib/tool.so.1", tarfile.REGTYPE, b"code"),
            ("./usr/bin/tool", tarfile.SYMTYPE, b"../lib/tool"),
        ),
        "tool.deb",
    )
    assert unpacked.fields["Version"] == "1:2.0-1"
    assert list(unpacked.files) == ["usr/lib/tool.so.1", "usr/bin/tool"]
    assert unpacked.files["usr/lib/tool.so.1"].data == b"code"
    assert unpacked.files["usr/bin/tool"].target == "../lib/tool"


def test_setuid_bit_is_cleared():
    unpacked = debian_archive.read(make_deb(("./usr/bin/su", tarfile.REGTYPE, b"code")), "su.deb")
    assert unpacked.files["usr/bin/su"].mode == 0o755


@pytest.mark.parametrize(
    "data", [b"", b"<html>", b"!<arch>\n", make_deb()[:-40]], ids=["empty", "html", "magic-only", "truncated"]
)
def test_invalid_package_raises_an_error_that_names_the_file(data):
    with pytest.raises(UserError, match=r"tool\.deb: .*delete it"):
        debian_archive.read(data, "tool.deb")


CONTROL = "Package: {}\nVersion: 1\nArchitecture: all\n"


def plain_package(name, **files):
    return Package(
        control=CONTROL.format(name), files={path: file_tree.file(data) for path, data in files.items()}
    )


TREE = debian_archive.root_file_system(
    [
        plain_package(
            "ca-certificates",
            **{
                "usr/share/ca-certificates/mozilla/B.crt": b"second\n",
                "usr/share/ca-certificates/mozilla/A.crt": b"first\n",
                "usr/share/doc/ca-certificates/copyright": b"free",
                "usr/share/doc/ca-certificates/README.Debian": b"long",
            },
        ),
        plain_package("tool", **{"usr/bin/tool": b"code", "usr/lib/tool.so": b"code"}),
    ]
)


def test_ca_certificates_are_concatenated_into_the_bundle():
    assert TREE["etc/ssl/certs/ca-certificates.crt"].data == b"first\nsecond\n"


def test_each_package_has_a_dpkg_status_file_for_scanners():
    status_files = {path.rpartition("/")[2] for path in TREE if path.startswith("var/lib/dpkg/status.d/")}
    assert status_files == {"ca-certificates", "tool"}


def test_merged_usr_links_exist_only_for_existing_directories():
    links = {path: entry.target for path, entry in TREE.items() if entry.kind == "link" and "/" not in path}
    assert links == {"bin": "usr/bin", "lib": "usr/lib"}


def test_licenses_are_kept_and_other_documentation_is_removed():
    assert "usr/share/doc/ca-certificates/copyright" in TREE
    assert "usr/share/doc/ca-certificates/README.Debian" not in TREE


def test_passwd_has_an_entry_for_the_pod_user():
    assert b"novacron:x:65532:65532:" in TREE["etc/passwd"].data
