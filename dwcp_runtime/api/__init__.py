"""The regional API server: region status, disk images, replication jobs and the recovery points of VMs.

A request takes this path:

    client ──> Connection ──> Middleware ──> Guard ──> routes ──> ReplicaStoreClient
               time and size  health checks, tokens      │
               limits         metrics                    └──────> JobStore (etcd) <── ReplicationWorker

Start with `server.py`, which wires these together in each worker process. `application.py` registers all
routes and generates the OpenAPI document. The packages are layers, and each imports only from those after it:

- `serving/`: worker processes, middleware, metrics and the web UI.
- `vms/`: VMs, recovery points and failover scripts.
- `region/`: the region status.
- `replication/`: disk images, replication jobs and schedules.
- `models/`: request and response models, and their plain-text rendering.
- `auth/`: tokens, roles and single sign-on.
- `http/`: the route table, bodies, error responses and connection limits.

Most routes get their data from the region's replica store, through `replica_store.py`.

To add a route, register a handler with `Routes.add`, which also adds it to the OpenAPI document. The path
also needs an entry in `http_paths.API_ROUTES`, which says who may call it and whether it is long-running.

To add a route, add its path to `API_ROUTES` in `charts_py/contract/access/http_paths.py`, and register a
handler with `Routes.add`. The handler's docstring becomes its documentation. A column in the web UI needs a
heading in `serving/browser/index.html` and a cell in `page.js`.
"""
