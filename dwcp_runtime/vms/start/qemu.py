"""Generate the script that starts a VM in a standalone QEMU, and adapt a command line to another host."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from dwcp_runtime.vms.hardware import (
    NVRAM_FILE,
    PASSWORD_FILE,
    Hardware,
    StartOverrides,
    architecture,
    qemu_program,
)
from dwcp_runtime.vms.qemu_options import Option, format_properties, format_value, parse_command_line
from dwcp_runtime.vms.recovery_points.state_files import NVRAM, TPM
from dwcp_runtime.vms.recovery_points.vm_config import tag_qemu_options
from dwcp_runtime.vms.start import firmware_state, ownership, qemu_drives
from dwcp_runtime.vms.start.autostart import autostart
from dwcp_runtime.vms.start.clock import fit_clock
from dwcp_runtime.vms.start.disks import fit_disks
from dwcp_runtime.vms.start.isolation import disconnect_isolated
from dwcp_runtime.vms.start.libvirt import unversioned_machine_type
from dwcp_runtime.vms.start.qemu_allowlist import NETWORK_KEYS, NIC_KEYS, OptionFilter
from dwcp_runtime.vms.start.qemu_builder import DISKS, build_command, find_uefi_variables, needed_files
from dwcp_runtime.vms.start.qemu_hardware import DEFAULT_PROGRAM
from dwcp_runtime.vms.start.qemu_sectors import device_with_sector_size
from dwcp_runtime.vms.start.start_script import (
    EXIT_BEFORE_START,
    OTHER_SETTINGS_LOST,
    VARIABLES_LOST,
    RemotePoint,
    StartScript,
    check_prerequisites,
    comment,
    format_command,
)

_DROPPED_OPTIONS: Final = frozenset({"incoming", "loadvm", "S", "daemonize"})
"""The VM must start immediately, boot from its disks, and stay in the foreground with its output visible."""

PASSWORD_OPTION: Final = ["-object", f"secret,id={PASSWORD_FILE},file={PASSWORD_FILE}"]
"""The secret object from which the graphical consoles read their password."""

_MACHINE_OPTION: Final = re.compile(
    r"(?P<option> +-(?:machine|M) (?:type=)?)(?P<type>[A-Za-z0-9][A-Za-z0-9._-]*)(?=[, ]|\Z)"
)
_WITH_SMBIOS: Final = frozenset({"aarch64", "arm", "i386", "x86_64"})
"""The architectures for which every version of QEMU accepts `-smbios`."""


def adapt(
    definition: str,
    disks: Sequence[str],
    overrides: StartOverrides,
    script: StartScript,
    *,
    has_variables: bool = False,
    display_password: bool = False,
) -> list[list[str]]:
    """Return the program and the allowed options, for a QEMU that runs in the directory with the disks.

    Args:
        script: Receives the differences and losses that the user should review.
        has_variables: Whether the recovery point includes the UEFI variables.
        display_password: Whether the graphical consoles get a new password through `PASSWORD_OPTION`.

    Raises:
        DefinitionError: The command line is invalid or lacks one of the disks.
    """
    source_program, options = parse_command_line(definition)
    options = [
        option for option in options if option.name not in _DROPPED_OPTIONS and option.argv != PASSWORD_OPTION
    ]
    program = qemu_program(source_program)
    if program is None:
        program = DEFAULT_PROGRAM
        script.lost.append(f"the program {source_program} ({program} is used instead)")
    option_filter = OptionFilter(
        script.lost, script.prerequisites, script.created_files, display_password=display_password
    )
    drives = qemu_drives.rewrite_drives(options, disks, option_filter, has_variables=has_variables)
    groups = [[program]]
    device_ids: set[str] = set()
    for at, option in enumerate(options):
        if option.name in ("netdev", "nic", "net"):
            option = _with_network(option, overrides.network, script)
        elif option.name == "cpu":
            option = _with_cpu(option, overrides.cpu_model, script)
        elif device_with_sector_size(option) in device_ids:
            groups.append(option.argv)
            continue
        allowed = drives[at] if at in drives else option_filter.apply(option)
        if allowed is not None:
            groups.append(allowed.argv)
            if allowed.name == "device":
                device_ids.add(allowed.properties("driver").get("id", ""))
    if overrides.cpu_model and not any(option.name == "cpu" for option in options):
        groups.append(["-cpu", overrides.cpu_model])
    if any(PASSWORD_FILE in each[-1] for each in groups):
        groups.append(PASSWORD_OPTION)
    return groups


def _with_network(option: Option, override: str | None, script: StartScript) -> Option:
    properties = option.properties("type")
    kind = format_value(properties.get("type", ""))
    if kind in ("user", "none", "nic", "hubport"):
        return option
    old_network = " ".join(
        [kind, *(str(properties[key]) for key in ("br", "ifname", "path") if key in properties)]
    )
    new_network = "the same"
    if override is None and kind not in NETWORK_KEYS:
        # The source host's sockets and devices do not exist on the target.
        override = "user"
    if override is not None:
        nic_properties = {key: properties[key] for key in NIC_KEYS if key in properties}
        new_network = override if override == "user" else f"bridge {override}"
        new = (
            {"type": "user"} | nic_properties
            if override == "user"
            else {"type": "bridge"} | nic_properties | {"br": override}
        )
        option = Option(option.name, format_properties(new, "type"))
    change = "&network=BRIDGE, or &network=user for outbound connections only"
    script.add_difference("network", source=old_network, target=new_network, hint=change)
    return option


def _with_cpu(option: Option, override: str | None, script: StartScript) -> Option:
    old_model = option.value or ""
    new_model = override or old_model
    if old_model.split(",")[0] not in ("host", "max"):
        script.add_difference(
            "CPU model",
            source=old_model,
            target=new_model,
            hint="&cpu=max to use all features of this host's CPU",
        )
    return Option("cpu", new_model)


def generate(point: RemotePoint, hardware: Hardware | None, overrides: StartOverrides) -> StartScript:
    """Return the script that runs the VM in the foreground, in a directory of its own.

    `hardware` is the source VM's hardware, or None if the source is QEMU too. Raises DefinitionError.
    """
    record, script = point.record, point.new_script()
    disks = [disk.name for disk in record.disks]
    if hardware is None:
        groups = adapt(
            record.definition,
            disks,
            overrides,
            script,
            has_variables=NVRAM in point.state,
            display_password=record.display_password,
        )
    else:
        hardware = fit_disks(
            replace(hardware, boot=hardware.boot and hardware.boot.relocated("")), DISKS, script.lost
        )
        hardware = fit_clock(hardware, script.lost, has_local_time=True, has_time_zones=False)
        hardware = disconnect_isolated(hardware, script)
        variables = find_uefi_variables(record, NVRAM_FILE)
        groups = list(build_command(record.vm, hardware, overrides, variables=variables))
        if TPM in point.state:
            groups += firmware_state.tpm_options(hardware.architecture)
        network = "user networking (outbound connections only)"
        if overrides.network not in (None, "user"):
            network = f"bridge {overrides.network}"
        for nic in hardware.nics:
            script.add_difference("network", source=nic.network, target=network, hint="&network=BRIDGE")
        script.prerequisites += needed_files(hardware, variables)
        script.lost.append(f"{OTHER_SETTINGS_LOST}, such as its graphical console")
        if NVRAM in point.state and variables is None:
            script.lost.append(VARIABLES_LOST)
    if autostart(record):
        script.lost.append("autostart (a standalone QEMU does not start with its host)")
    has_failover_ids = architecture(groups[0][0]) in _WITH_SMBIOS
    if point.failover_ids and has_failover_ids:
        groups = tag_qemu_options(groups, point.failover_ids)
    checks, start_command = _checks_and_command(groups)
    if TPM in point.state:
        checks.append("command -v swtpm > /dev/null || lacks 'a TPM emulator: install swtpm'")
    written = [
        *firmware_state.qemu_files(point),
        *([PASSWORD_FILE] if PASSWORD_OPTION in groups else []),
        *script.created_files,
    ]
    script.commands = point.wrap_script(
        *point.enter_directory(overrides.directory or point.directory_name),
        *_refuse_taken_names(point, written),
        "require_free_names",
        *check_prerequisites(script.prerequisites, checks),
        *point.download(),
        "require_free_names",
        *firmware_state.restore_for_qemu(point),
        *(firmware_state.new_password() if PASSWORD_OPTION in groups else []),
        EXIT_BEFORE_START,
        f"record {point.disk_files[0]} started",
        *(firmware_state.start_tpm() if TPM in point.state else []),
        *point.commit_failover(has_failover_ids=has_failover_ids),
        *script.report_shortfalls(),
        *comment("The VM runs in the foreground until it shuts down or you press Ctrl-C."),
        *start_command,
    )
    return script


def _refuse_taken_names(point: RemotePoint, written: Sequence[str]) -> list[str]:
    """Define `require_free_names`. QEMU replaces the files in `written` when it starts."""
    lines = ownership.require_free(point.disk_files)
    if written:
        lines += [
            *comment("If an earlier run started the VM from these disks, the remaining files are the VM's."),
            f"! recorded_as {point.disk_files[0]} started || return 0",
            *ownership.require_free(written),
        ]
    return ["require_free_names() {", *(f"  {each}" for each in lines), "}"]


def _checks_and_command(groups: Sequence[Sequence[str]]) -> tuple[list[str], list[str]]:
    """Return the commands that check the host's QEMU, and the command that starts the VM.

    If that QEMU lacks the versioned machine type, the script uses the unversioned one.
    """
    program, lines = shlex.quote(groups[0][0]), format_command(groups)
    checks = [f"command -v {program} > /dev/null || lacks {program}"]
    # QEMU uses the last type that it is given.
    for at, line in reversed(list(enumerate(lines))):
        match = _MACHINE_OPTION.match(line)
        if match and (fallback := unversioned_machine_type(match["type"])) != match["type"]:
            lines[at] = f'{match["option"]}"$machine"{line[match.end() :]}'
            checks += [
                f"machine={match['type']}",
                f'{program} -machine help | grep -q "^$machine " || {{',
                f'  echo "This host does not support machine type $machine. Using {fallback} instead."',
                f"  machine={fallback}",
                "}",
            ]
            break
    return checks, lines
