"""Replication of KubeVirt VMs to another region. `vms.py` generates the objects that it needs."""
