"""A small Kubernetes client and the building blocks of a controller, modeled on client-go.

Start with `client`, which sends requests to one API server. `kind` builds the API paths, `informer` caches
objects through watches, `workqueue` schedules and retries reconcilers, and `lease` elects the leader among
the replicas.

None of these libraries handles every failure of a watch. With kube-apiserver 1.37.2, the watches of
kubernetes_asyncio 37.3, lightkube 1.0.2 and kr8s 0.20 do not detect a silent connection, and raise an
exception when the API server is killed. When a resource version expires (410), none lists the objects again,
and kr8s floods the server. The `LeaseLock` of kubernetes_asyncio had two leaders for 29 s while the API
server hung.

kopf 1.45.2 handles those faults, but exits when a watch delivers an error event with status 500. It also
writes annotations into objects that Argo CD owns, and does not support Leases. No test repeats this
comparison.
"""
