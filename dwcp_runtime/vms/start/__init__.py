"""Generate the shell script that starts a VM from a recovery point on a target hypervisor. No I/O.

Start with `targets.py`, which selects the generator, and `start_script.py`, which has the parts that all
scripts share. The generators are `libvirt.py`, `qemu.py`, `proxmox.py` and `kubevirt.py`. `proxmox.py`
chooses the VM's options, and `proxmox_script.py` has the `qm` commands.

If source and target use the same hypervisor (other than KubeVirt), the VM configuration is adapted and
filtered through an allowlist (`domain_allowlist.py`, `qemu_allowlist.py`), because the source host may be
compromised. Otherwise, it is read into a hypervisor-neutral `Hardware`, from which a new configuration is
built (`domain_builder.py`, `qemu_builder.py`).
"""
