"""The former name of `dwcp_runtime.vms`. Only the entry point `protect/qemu.py` remains, for upgrades."""
