import pytest

from dwcp_runtime.vms.qemu_options import has_display_password, strip_passwords


def test_passwords_and_inline_secrets_are_stripped_from_the_command_line():
    argv = [
        *("qemu-system-x86_64", "-name", "password=mine", "-spice", "port=1,password=old,addr=::1"),
        *("-object", "secret,id=a,data=old", "-object", '{"qom-type":"secret","id":"b","data":"old"}'),
        *("--object", "secret,id=c,file=/old/file", "-append", "{data=1"),
    ]
    stripped = strip_passwords(argv)
    assert [argument for argument in stripped if "old" in argument] == ["secret,id=c,file=/old/file"]
    assert stripped[:5] == ["qemu-system-x86_64", "-name", "password=mine", "-spice", "port=1,addr=::1"]
    assert stripped[6:9] == ["secret,id=a", "-object", "secret,id=b"]
    assert stripped[9:] == argv[9:]


@pytest.mark.parametrize(
    ("option", "value", "expected"),
    [
        ("-vnc", ":1", False),
        ("-vnc", ":1,password=on", True),
        ("-vnc", ":1,password", True),
        ("--vnc", ":1,password-secret=s", True),
        ("-spice", "port=1", True),
        ("-spice", "port=1,disable-ticketing=on", False),
        ("-append", "{x", False),
    ],
)
def test_console_password_is_detected_even_if_it_was_set_through_the_monitor(option, value, expected):
    assert has_display_password(["qemu-system-x86_64", option, value]) == expected
