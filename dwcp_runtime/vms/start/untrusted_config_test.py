"""Whatever a host sends as a VM configuration, the result is a safe script of bounded size or a refusal."""

import gc
import json
import re
import time
from contextlib import suppress
from dataclasses import replace
from xml.etree import ElementTree

import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from dwcp_runtime.vms.config_limits import MAX_DEFINITION_BYTES, check_definition
from dwcp_runtime.vms.hardware import DefinitionError, StartOverrides
from dwcp_runtime.vms.qemu_options import format_properties, parse_properties
from dwcp_runtime.vms.start.targets import Hypervisor, drill_hardware, generate_start_script
from tests.fakes.cross_hypervisor import QEMU, SOURCES, source
from tests.fakes.qemu_command_lines import HARMLESS, NODES
from tests.fakes.vm_configs import KUBEVIRT, LIBVIRT, PROXMOX, remote_point

HOST_FILE = "/etc/host-file"

ODD_TEXTS = [
    *("", " ", "0", "-1", "9" * 5000, "²", "x" * 400, "{", "{}", '{"a":[[]]}', "=", ",", ",,", "%00", "%2C"),
    *(
        "\0",
        "\x01",
        "\n",
        "\ud800",
        "'\"$(id)",
        "END_OF_FILE",
        "on",
        "none",
        "usb",
        "scsi",
        "pflash",
        "cdrom",
    ),
    *(HOST_FILE, f"../..{HOST_FILE}", f"x,file={HOST_FILE}", f"x,,file={HOST_FILE}", f"file={HOST_FILE}"),
    f"romfile={HOST_FILE},id",
    f"throttling.iops-total=0,file={HOST_FILE},if",
]
texts = st.sampled_from(ODD_TEXTS) | st.text(max_size=4)
values = st.recursive(
    texts | st.none() | st.booleans() | st.integers() | st.floats(),
    lambda inner: st.lists(inner, max_size=2) | st.dictionaries(texts, inner, max_size=2),
    max_leaves=3,
)
KEYS = "id drive driver file if index unit bus media serial bootindex netdev type node-name model bridge size"
keys = st.sampled_from(KEYS.split()) | texts


def change_properties(data, value, first):
    """Change one property of a `key=value,...` list, and write it in either of QEMU's syntaxes."""
    properties = {"": value}
    with suppress(DefinitionError):
        properties = parse_properties(value, first) or properties
    key = data.draw(st.sampled_from(sorted(properties)) | keys)
    match data.draw(st.sampled_from(["json", "plain", "remove", "replace"])):
        case "json":
            return json.dumps(properties | {key: data.draw(values)})
        case "plain":
            properties[key] = data.draw(texts)
        case "remove":
            properties.pop(key, None)
        case _:
            return data.draw(texts)
    return ",".join(given if name == first else f"{name}={given}" for name, given in properties.items())


def change_qemu(data, definition):
    argv = json.loads(definition)
    at = data.draw(st.sampled_from(range(len(argv))))
    first = {"-device": "driver", "-machine": "type", "-netdev": "type"}.get(argv[at - 1], "")
    argv[at] = change_properties(data, argv[at], first)
    return json.dumps(argv)


def change_proxmox(data, definition):
    lines = definition.split("\n")
    at = data.draw(st.sampled_from(range(len(lines))))
    name, _, value = lines[at].partition(": ")
    lines[at] = f"{name}: {change_properties(data, value, 'file')}"
    return "\n".join(lines)


def containers(value):
    if isinstance(value, (dict, list)):
        for key in list(value) if isinstance(value, dict) else range(len(value)):
            yield value, key
            yield from containers(value[key])


def change_kubevirt(data, definition):
    root = json.loads(definition)
    slots = list(containers(root))[::-1]
    parent, key = slots[data.draw(st.sampled_from(range(len(slots))))]
    parent[key] = data.draw(values)
    return json.dumps(root)


TAGS = "source target address boot serial log backingStore nvram loader kernel cpu model disk controller uuid"


def change_libvirt(data, definition):
    try:
        root = ElementTree.fromstring(definition)
    except (ElementTree.ParseError, ValueError):
        return definition
    elements = list(root.iter())
    element = elements[data.draw(st.sampled_from(range(len(elements))))]
    attribute = data.draw(st.sampled_from([*element.attrib, "file", "path", "dev", "order"]))
    match data.draw(st.sampled_from(["set", "remove", "text", "tail", "child", "repeat", "clear"])):
        case "set":
            element.set(attribute, data.draw(texts))
        case "remove":
            element.attrib.pop(attribute, None)
        case "text" | "tail" as field:
            setattr(element, field, data.draw(texts))
        case "child":
            ElementTree.SubElement(element, data.draw(st.sampled_from(TAGS.split())), {attribute: HOST_FILE})
        case "repeat":
            element.extend(list(element))
        case _:
            element.clear()
    return ElementTree.tostring(root, encoding="unicode")


CHANGES = {
    "libvirt": change_libvirt,
    "qemu": change_qemu,
    "proxmox": change_proxmox,
    "kubevirt": change_kubevirt,
}
MORE_QEMU = [*(word for option in HARMLESS for word in option), *NODES, "-global", "ICH9-LPC.disable_s3=1"]
EXAMPLES = {
    "libvirt": [source("libvirt"), remote_point(LIBVIRT, hypervisor="libvirt")],
    "qemu": [
        source("qemu"),
        remote_point([*QEMU.split(), *MORE_QEMU], "root", "data"),
    ],
    "proxmox": [source("proxmox"), remote_point(PROXMOX, hypervisor="proxmox")],
    "kubevirt": [
        source("kubevirt"),
        remote_point(json.dumps(KUBEVIRT), hypervisor="kubevirt"),
    ],
}

GUEST_TEXT = re.compile(
    r"<(serial|name|title|description|cmdline)>[^<]*</\1>"
    r"|--description .*?'\n'novacron:failover|--smbios1 .*?\n",
    re.DOTALL,
)
"""Text that a hypervisor only stores or shows to the guest, and never opens."""


def scripts(point):
    """Yield the script for each target that does not refuse the VM."""
    for hypervisor, instant in (
        *((hypervisor, False) for hypervisor in Hypervisor),
        (Hypervisor.LIBVIRT, True),
    ):
        try:
            script = generate_start_script(hypervisor, point, StartOverrides(instant_recovery=instant))
        except DefinitionError as error:
            assert len(str(error).encode()) < 1500
        else:
            assert len(script.render("").encode()) < 20_000 + 40 * len(point.record.definition)
            yield "\n".join(script.commands)
    with suppress(DefinitionError):
        drill_hardware(point.record)


@pytest.mark.parametrize("kind", SOURCES)
def test_unchanged_examples_give_a_script_for_every_target(kind):
    assert [len(list(scripts(point))) for point in EXAMPLES[kind]] == [5, 5]


@pytest.mark.slow
@pytest.mark.parametrize("kind", SOURCES)
@seed(1)
@given(data=st.data())
def test_changed_configuration_gives_a_refusal_or_a_script_without_host_paths(kind, data):
    point = EXAMPLES[kind][data.draw(st.sampled_from([0, 1]))]
    definition = point.record.definition
    for _ in range(data.draw(st.integers(1, 3))):
        definition = CHANGES[kind](data, definition)
    for script in scripts(replace(point, record=replace(point.record, definition=definition))):
        assert HOST_FILE not in GUEST_TEXT.sub("", script)
        assert "\0" not in script


def filled(kind, old, item, size):
    """Return a recovery point with about `size` characters of numbered items before `old`."""
    count = size // len(item.replace("#", "10000"))
    return source(kind, {old: "".join(item.replace("#", str(index)) for index in range(count)) + old})


LARGE = {
    "unknown options": ("qemu", '"-m"', '"-x#",'),
    "kernels": ("qemu", '"-m"', '"-kernel","k#",'),
    "devices without a drive": ("qemu", '"-m"', '"-device","ide-hd,drive=#",'),
    "properties": ("qemu", "serial=ROOT", "k#=1,"),
    "flash nodes": ("qemu", '"-m"', '"-M","pflash#=n#","-blockdev","node-name=n#,file=n#",'),
    "unknown elements": ("libvirt", "<controller", "<hub/><x#/>"),
    "host devices": ("libvirt", "<controller", "<hub/><lease/>"),
    "skipped disks": ("libvirt", "<controller", "<hub/><disk/>"),
    "metadata": ("libvirt", "<features>", "<title/><metadata/><uuid/>"),
    "proxmox options": ("proxmox", "kvm: 0", "x#: 1\n"),
    "spaces": ("proxmox", "ide2;", " "),
    "one long argument": ("proxmox", "\nkvm: 0", "x"),
    "interfaces": ("kubevirt", '{"name": "lan"', '{"name":"n#"},'),
}


@pytest.mark.slow
@pytest.mark.parametrize("case", LARGE)
def test_time_grows_linearly_with_the_size_of_a_configuration(case, request):
    # Only the large input triggers full collections, whose cost depends on the objects of earlier tests.
    gc.disable()
    request.addfinalizer(gc.enable)

    def seconds(size):
        point, started = filled(*LARGE[case], size), time.process_time()
        list(scripts(point))
        return time.process_time() - started

    # Quadratic growth would give a factor of 256.
    assert seconds(MAX_DEFINITION_BYTES // 2) < 50 * max(seconds(MAX_DEFINITION_BYTES // 32), 0.01)


@pytest.mark.parametrize(
    ("kind", "definition"),
    [
        ("kubevirt", "[" * 100_000),
        ("qemu", "[" * 100_000),
        ("libvirt", "<a>" * 100_000),
        ("libvirt", "<backingStore>" * 1000),
        ("libvirt", '<!DOCTYPE a [<!ENTITY b "c">]><a>&b;</a>'),
        ("libvirt", f'<a xmlns="{"x" * 1000}"/>'),
        ("proxmox", "#" * (MAX_DEFINITION_BYTES + 1)),
        ("proxmox", "\ud800"),
    ],
    ids=range(8),
)
def test_configuration_beyond_the_limits_is_refused(kind, definition):
    with pytest.raises(DefinitionError):
        check_definition(kind, definition)
    assert list(scripts(source(kind, definition=definition))) == []


@pytest.mark.parametrize(
    ("kind", "definition"),
    [
        ("libvirt", "<domain type='xen'><devices><hostdev/><unknown/></devices></domain>"),
        ("libvirt", f"<domain><disk>{'<backingStore>' * 200}{'</backingStore>' * 200}</disk></domain>"),
        ("qemu", json.dumps(["qemu-system-hexagon", "-append", "[" * 1000, "-device", '{"driver":"new"}'])),
        ("proxmox", "hostpci0: 01:00\n"),
        ("kubevirt", '{"spec": {"newField": [1]}}'),
    ],
    ids=range(5),
)
def test_unsupported_hardware_is_within_the_limits(kind, definition):
    check_definition(kind, definition)


@pytest.mark.parametrize(
    "point",
    [
        source("kubevirt", {'"memory"': '"cpu": {"cores": "a", "sockets": 100000000}, "memory"'}),
        source("kubevirt", {'"memory"': '"cpu": {"sockets": 100000000}, "memory"'}),
        source("qemu", definition='{"a":1}'),
        source("qemu", {'"-m"': '"-drive", "index=x", "-m"'}),
        source("proxmox", {"local-lvm:vm-101-disk-0": '{"a":' + "[" * 5000}),
    ],
)
def test_value_of_the_wrong_type_or_size_is_refused_for_every_target(point):
    assert list(scripts(point)) == []


@seed(1)
@given(st.dictionaries(keys, texts.filter(lambda text: "\0" not in text), min_size=1, max_size=3))
def test_joined_properties_are_refused_or_read_back_unchanged(found):
    first = next(iter(found))
    with suppress(DefinitionError):
        argument = format_properties(found, first)
        assert not argument.startswith("{")
        assert parse_properties(argument, first) == found
