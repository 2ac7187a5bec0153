"""The sending side of a transfer: `Sender` for one file, `MultiFileSender` for directories and many files.

    SendRequest ── Sender ─┬─ SendSession ─ SendSession ─ ...      one per control connection
                           ├─ FileState      state of each block; outlives the sessions
                           └─ SendSteering   measurements; also outlives the sessions

    one block  FileSource ──> BlockFeed ──────> SendStream ──> receiver ──> Durable ──> FileState
               read           digest, encode    socket         disk         control connection

To follow one block, read `block_feed`, `stream` and `session` in that order: the block is read and encoded,
sent over a data connection, and acknowledged by the receiver. The other modules make decisions for these
three or support them.

1. `Sender` opens the source, splits it into blocks, and starts sessions until the receiver has published the
   file. A lost session costs only the data in flight: the next one resumes from what the receiver has.
2. A session sends HELLO and OPEN on its control connection. OPENED announces the blocks that exist from an
   earlier run or version, and `resume_by_content` marks the matching ones as durable.
3. `BlockFeed` uses worker threads to read and encode the next few blocks of the `BlockSchedule`. Before that,
   `KnownPages` queries which pages the receiver already has in other files.
4. `StreamSupervisor` keeps as many data connections open as are useful. Each `SendStream` takes the next
   block that is ready. On a path with very low latency, a stream prepares and sends blocks in one thread for
   a while.
5. Four times a second, `SendSteering` passes its measurements to functions without I/O. They choose the
   number of streams (`stream_controller`) and the compression level (`encoding/level_selector`), and
   identify the bottleneck to show to the user (`bottleneck`).
6. When all blocks are in flight, FINISH carries the digest of the whole file. FINISHED confirms that the
   receiver has the file on disk under its final name.

`MultiFileSender` lists the files under its paths (`listing`, `filters`) and queries which of them the
receiver lacks (`comparison`). It sends large files as described above. It packs small ones into bundles,
which a `Sender` sends as in-memory files (`file_content`, `bundle_sender`).
"""
