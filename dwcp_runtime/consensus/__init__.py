"""ACP: the agent of one consensus member. It keeps an etcd process, and its group odd and healthy.

    Agent ─┬─ Startup ──────> may etcd start, and as what?       founder, newcomer, or member that returns
           ├─ EtcdProcess     the child
           ├─ Reconciler      once a second while it runs
           └─ HttpApi         health, status, members; the keys of whoever may have them

1. Before etcd starts, `Startup` finds out which group this member is of: by its data folder, by the other
   members, and by the founding grant, an object that can be made once. So two groups never arise from one.
   Where something is missing it waits, and the status says for what.
2. While etcd runs, `Reconciler` takes one step each second: `observe` asks every member how it is,
   `decisions` turns that into at most one action, `execute` carries it out. All agents observe; only the
   leader's agent changes the group, and it asks a quorum first whether what it saw still holds.
3. The decisions are pure and stand alone: who votes (`membership`), the snapshots, space and repairs
   (`maintenance`), the time-outs that fit the lines (`timing`), one restart at a time.
4. `ClusterRecorder` writes down which group that is, and ends a member whose group was made anew without it.
5. When the quorum is lost for good, a person runs `dwcp-runtime consensus recover`. `recovery` plans by what
   the disks that are left hold, and leaves the plan in a data folder, whose agent carries it out.

`member` is the own one: how it was started, and what lies on its disk. `etcd` is the process and its
protocol, `status` what is said of all this.
"""
