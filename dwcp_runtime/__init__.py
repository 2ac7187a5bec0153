"""The NovaCron runtime: the programs in the container images, and the `dwcp` command.

It transfers files and VM disks between regions over DWCP, the Distributed WAN Communication Protocol
(`transport`, `encoding`, `node_agent`), replicates VMs for disaster recovery (`vms`), supervises etcd
(`consensus`), and contains the Kubernetes operator (`operator`) and the HTTP API (`api`). Start reading in
`cli`, which has the entry points.
"""
