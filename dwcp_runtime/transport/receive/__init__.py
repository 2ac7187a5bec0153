"""The receiving side of a transfer. Start with `receiver.py` (one directory), then `incoming.py` (one file).

    connection ── Receiver ─┬─ OPEN:    IncomingTransfer ── Staging ── TargetFile
                            └─ ATTACH:  ReceiveStreams of the transfer that the token belongs to

    a block:   socket ──> BlockIntake ──> BlockSink ──────────> stage ──> journal ──> DURABLE
               stream     buffer          decode and verify     disk      synced      to the sender

1. `Receiver` dispatches each connection by its first frame, and gives each transfer a share of memory and
   threads.
2. `Staging` opens the *stage*: a partial file and its journal in the receiver's internal directory. Blocks
   from an earlier attempt are kept if they match the journal (`resume.py`). Recovery points are delegated to
   a `PointHandler`, which starts an incremental sync of a VM disk from a clone of the previous one.
3. Blocks arrive in any order on any stream. `BlockSink` decodes each one in a worker thread, resolves
   references to local disk images, and verifies the digest before writing. `BlockMap` tracks the state of
   every block.
4. Several times per second, the stage is synced, the new blocks are appended to the journal, and the sender
   receives DURABLE. A crash therefore loses no confirmed block.
5. FINISH carries the root digest of the file. When all blocks are stored and the root matches, the file is
   *published*: it gets its attributes, is renamed to its destination (`target_file.py`), and the directory is
   synced. Only then does the receiver send FINISHED. A partial file is never visible, unless it is written in
   place.

A bundle of small files arrives in the same way, but is unpacked instead of renamed (`unpack.py`).
`access.py` sets owners and permissions, and `stored_names.py` resolves names where case is ignored.
`ImageIndexer` maintains the page index of the disk images in the directory. Abandoned stages are eventually
removed (`resume.py`).
"""
