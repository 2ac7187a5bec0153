"""The consensus agent (ACP): supervises one etcd member and keeps its cluster healthy.

Each pod of the consensus StatefulSet runs one agent. Start reading at `agent.py`.

    Agent ─┬─ Startup         decides whether etcd bootstraps a cluster, joins one or restarts
           ├─ EtcdProcess     the etcd child process
           ├─ Reconciler      runs once a second while etcd is running
           ├─ PeerMonitor     resets etcd's connections to a peer after a network partition
           └─ HttpApi         serves health, status, members and, to authorized clients, keys

1. Before etcd starts, `Startup` determines which cluster this member belongs to. It checks the data
   directory, the peers and the bootstrap grant, an object that can be created only once. This prevents one
   cluster from splitting into two. If something is missing, the agent waits and its status gives the reason.
2. While etcd runs, `Reconciler` takes one step per second: `observe` queries the members, `decisions` chooses
   at most one action, and `execute` performs it. All agents observe, but only the leader's agent changes the
   cluster, and it first confirms with a quorum that its view is still current.
3. The decisions are pure functions. They keep the number of voters odd (`membership`), schedule snapshots,
   compaction and defragmentation (`maintenance`), and tune the Raft timeouts to the network with rolling
   restarts (`timing`).
4. `ClusterRecorder` persists the cluster's identity, and stops a member whose cluster was recovered without
   it.
5. If the quorum is permanently lost, an administrator runs `dwcp-runtime consensus recover`. `recovery`
   builds a plan from the surviving disks and stores it in one member's data directory. That member's agent
   executes it.

The other subpackages are `member` (the local member's options and files), `etcd` (the etcd process, client
and file formats), `api` (the HTTP API) and `status` (status and health reports).
"""
