import pytest

from dwcp_runtime.vms.qemu_options import guards_display, without


def test_no_copy_has_the_passwords_of_a_command_line():
    words = [
        *("qemu-system-x86_64", "-name", "password=mine", "-spice", "port=1,password=old,addr=::1"),
        *("-object", "secret,id=a,data=old", "-object", '{"qom-type":"secret","id":"b","data":"old"}'),
        *("--object", "secret,id=c,file=/old/file", "-append", "{data=1"),
    ]
    found = without(words)
    assert [word for word in found if "old" in word] == ["secret,id=c,file=/old/file"]
    assert found[:5] == ["qemu-system-x86_64", "-name", "password=mine", "-spice", "port=1,addr=::1"]
    assert found[6:9] == ["secret,id=a", "-object", "secret,id=b"]
    assert found[9:] == words[9:]


@pytest.mark.parametrize(
    ("option", "value", "asks"),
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
def test_a_display_asks_for_a_password_also_where_the_monitor_has_set_it(option, value, asks):
    assert guards_display(["qemu-system-x86_64", option, value]) == asks
