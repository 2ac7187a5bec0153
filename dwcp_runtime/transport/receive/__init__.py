"""A transfer on the receiver's side: `Receiver` for a folder, `IncomingTransfer` for one file of it.

    connection ── Receiver ─┬─ OPEN:    IncomingTransfer ── Staging ── TargetFile
                            └─ ATTACH:  ReceiveStreams of the transfer that its token names

    a block:   socket ──> BlockIntake ──> BlockSink ──────────────> stage ──> journal ──> Durable
               stream     a buffer        a thread: decode, verify  disk      synced      to the sender

1. `Receiver` hears what a connection is for, and gives each transfer its share of memory and threads.
2. `Staging` opens the stage, a file of the receiver's own folder. What an earlier run left of the same
   transfer is read again as far as its journal says that it is true (`earlier_run`). Whoever keeps copies
   of machines has the say of those (`keeper`): a further one of a disk begins as a clone of the last.
3. Blocks come in any order by any stream. `BlockSink` restores each in a worker thread, from images that are
   here already where the sender says so, and compares its digest before it is written. `BlockMap` knows who
   writes what.
4. Some times a second the stage is synced; then the journal gets the new blocks, and the sender hears that
   they are durable. So a crash loses nothing that was said to be there.
5. FINISH brings the digest of the whole. When every block is there and it is right, the stage is renamed to
   its name (`target_file`), with its attributes, and the folder is synced. Only then comes FINISHED.

A bundle of small files arrives the same way, and is unpacked at the end instead of renamed (`unpack`).
`ImageIndexer` keeps the list of pages that the folder's images have. Nothing is ever visible half, and what
nobody goes on with is removed (`earlier_run`).
"""
