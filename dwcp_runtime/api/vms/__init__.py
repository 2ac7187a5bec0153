"""The routes for replicated VMs, recovery points and failover: `/v1/vms` and `/v1/recovery`.

Start with `vm_routes.py`. `failover_script.py` generates the script that starts a VM from a recovery point,
and `sha256_sums.py` streams disk checksums.
"""
