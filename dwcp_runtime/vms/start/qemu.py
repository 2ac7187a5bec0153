"""A machine for a plain QEMU, and the command line of one for another host and for the disks of a copy."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from dwcp_runtime.vms.hardware import PASSWORD_FILE, VARIABLES, Hardware, Wishes, architecture, qemu_program
from dwcp_runtime.vms.qemu_options import Option, joined, plain, read
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.vm_config import into_words
from dwcp_runtime.vms.start import firmware_state, ownership, qemu_drives
from dwcp_runtime.vms.start.autostart import autostart
from dwcp_runtime.vms.start.disks import fit
from dwcp_runtime.vms.start.libvirt import lasting
from dwcp_runtime.vms.start.qemu_allowlist import CARD, NETWORKS, Parts
from dwcp_runtime.vms.start.qemu_builder import DISKS, machine_words, needed_files, variables_in
from dwcp_runtime.vms.start.qemu_hardware import DEFAULT_PROGRAM
from dwcp_runtime.vms.start.start_script import (
    NOT_STARTED,
    OTHER_SETTINGS_LOST,
    VARIABLES_LOST,
    Copy,
    Recipe,
    command,
    comment,
    found_first,
)

_LEFT_OUT: Final = frozenset({"incoming", "loadvm", "S", "daemonize"})
"""It is to start by itself, from its disks, and to show what it says."""

PASSWORD_WORDS: Final = ["-object", f"secret,id={PASSWORD_FILE},file={PASSWORD_FILE}"]
"""Where displays have their password from."""

_MACHINE: Final = re.compile(
    r"(?P<option> +-(?:machine|M) (?:type=)?)(?P<type>[A-Za-z0-9][A-Za-z0-9._-]*)(?=[, ]|\Z)"
)
_WITH_SMBIOS: Final = frozenset({"aarch64", "arm", "i386", "x86_64"})
"""QEMU programs that take `-smbios`, whatever their version."""


def adapted(
    definition: str,
    disks: Sequence[str],
    wishes: Wishes,
    recipe: Recipe,
    *,
    has_variables: bool = False,
    display_password: bool = False,
) -> list[list[str]]:
    """The program, then the options that are taken over, for the folder with the copy's disks. `recipe` gets
    what is to be looked at before it runs. `has_variables`: those of UEFI are there, too. `display_password`:
    its displays get a new one, by PASSWORD_WORDS. DefinitionError."""
    given, options = read(definition)
    options = [
        option for option in options if option.name not in _LEFT_OUT and option.words != PASSWORD_WORDS
    ]
    program = qemu_program(given)
    if program is None:
        program = DEFAULT_PROGRAM
        recipe.lost.append(f"the program {given} ({program} is used instead)")
    taking = Parts(recipe.lost, recipe.needs, recipe.writes, display_password=display_password)
    drives = qemu_drives.here(options, disks, taking, has_variables=has_variables)
    words = [[program]]
    for at, option in enumerate(options):
        if option.name in ("netdev", "nic", "net"):
            option = _with_network(option, wishes.network, recipe)
        elif option.name == "cpu":
            option = _with_processor(option, wishes.processor, recipe)
        taken = drives[at] if at in drives else taking.taken(option)
        if taken is not None:
            words.append(taken.words)
    if any(PASSWORD_FILE in each[-1] for each in words):
        words.append(PASSWORD_WORDS)
    return words


def _with_network(option: Option, wish: str | None, recipe: Recipe) -> Option:
    found = option.parts("type")
    kind = plain(found.get("type", ""))
    if kind in ("user", "none", "nic", "hubport"):
        return option
    was = " ".join([kind, *(str(found[key]) for key in ("br", "ifname", "path") if key in found)])
    now = "the same"
    if wish is None and kind not in NETWORKS:
        # Sockets and devices of the old host.
        wish = "user"
    if wish is not None:
        kept = {key: found[key] for key in CARD if key in found}
        now = wish if wish == "user" else f"bridge {wish}"
        new = {"type": "user"} | kept if wish == "user" else {"type": "bridge"} | kept | {"br": wish}
        option = Option(option.name, joined(new, "type"))
    change = "&network=BRIDGE, or &network=user for outbound connections only"
    recipe.differs("network", was=was, now=now, change=change)
    return option


def _with_processor(option: Option, wish: str | None, recipe: Recipe) -> Option:
    was = option.value or ""
    now = wish or was
    if was.split(",")[0] not in ("host", "max"):
        recipe.differs(
            "CPU model", was=was, now=now, change="&cpu=max to use all features of this host's CPU"
        )
    return Option("cpu", now)


def write(copy: Copy, found: Hardware | None, wishes: Wishes) -> Recipe:
    """Start it in the foreground, in a folder of its own. `found` is what it is made of; None: its definition
    is a command line of QEMU. DefinitionError."""
    record, recipe = copy.record, Recipe()
    disks = [disk.name for disk in record.disks]
    if found is None:
        words = adapted(
            record.definition,
            disks,
            wishes,
            recipe,
            has_variables=NVRAM in copy.state,
            display_password=record.display_password,
        )
    else:
        found = fit(replace(found, boot=found.boot and found.boot.below("")), DISKS, recipe.lost)
        variables = variables_in(record, VARIABLES)
        words = list(machine_words(record.vm, found, wishes, variables=variables))
        if TPM in copy.state:
            words += firmware_state.tpm_words(found.architecture)
        now = "user networking (outbound connections only)"
        if wishes.network not in (None, "user"):
            now = f"bridge {wishes.network}"
        for nic in found.nics:
            recipe.differs("network", was=nic.network, now=now, change="&network=BRIDGE")
        recipe.needs += needed_files(found, variables)
        recipe.lost.append(f"{OTHER_SETTINGS_LOST}, such as its graphical console")
        if NVRAM in copy.state and variables is None:
            recipe.lost.append(VARIABLES_LOST)
    if autostart(record):
        recipe.lost.append("autostart (a standalone QEMU does not start with its host)")
    marked = architecture(words[0][0]) in _WITH_SMBIOS
    if copy.starts and marked:
        words = into_words(words, copy.starts)
    checks, started = _with_machine_of_here(words)
    if TPM in copy.state:
        checks.append("command -v swtpm > /dev/null || lacks 'a TPM emulator: install swtpm'")
    written = [
        *firmware_state.qemu_files(copy),
        *([PASSWORD_FILE] if PASSWORD_WORDS in words else []),
        *recipe.writes,
    ]
    recipe.commands = copy.script(
        *copy.enter_directory(wishes.folder or copy.short),
        *_refuse_taken_names(copy, written),
        "require_free_names",
        *found_first(recipe.needs, checks),
        *copy.download(),
        "require_free_names",
        *firmware_state.into_folder(copy),
        *(firmware_state.new_password() if PASSWORD_WORDS in words else []),
        NOT_STARTED,
        f"record {copy.disk_files[0]} started",
        *(firmware_state.start_tpm() if TPM in copy.state else []),
        *copy.take_over(marked=marked),
        *comment("The VM runs in the foreground until it shuts down or you press Ctrl-C."),
        *started,
    )
    return recipe


def _refuse_taken_names(copy: Copy, written: Sequence[str]) -> list[str]:
    """Define `require_free_names`. QEMU replaces the files in `written` when it starts."""
    lines = ownership.require_free(copy.disk_files)
    if written:
        lines += [
            *comment("If an earlier run started the VM from these disks, the remaining files are the VM's."),
            f"! recorded_as {copy.disk_files[0]} started || return 0",
            *ownership.require_free(written),
        ]
    return ["require_free_names() {", *(f"  {each}" for each in lines), "}"]


def _with_machine_of_here(words: Sequence[Sequence[str]]) -> tuple[list[str], list[str]]:
    """Shell commands that look for what this host's QEMU must know, and the one that starts the machine. A
    type of machine that is missing is replaced."""
    program, lines = shlex.quote(words[0][0]), command(words)
    checks = [f"command -v {program} > /dev/null || lacks {program}"]
    # QEMU uses the last type that it is given.
    for at, line in reversed(list(enumerate(lines))):
        found = _MACHINE.match(line)
        if found and (other := lasting(found["type"])) != found["type"]:
            lines[at] = f'{found["option"]}"$machine"{line[found.end() :]}'
            checks += [
                f"machine={found['type']}",
                f'{program} -machine help | grep -q "^$machine " || {{',
                f'  echo "This host does not support machine type $machine. Using {other} instead."',
                f"  machine={other}",
                "}",
            ]
            break
    return checks, lines
