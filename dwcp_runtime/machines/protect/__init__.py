"""The former name of `dwcp_runtime.vms.protect`. `qemu.py` explains why it remains."""
