"""A transfer on the sender's side: `Sender` for one file, `MultiFileSender` for many.

    SendRequest ── Sender ─┬─ SendSession ─ SendSession ─ ...      one for each control connection
                           ├─ FileState      what is known of each block; outlives the sessions
                           └─ SendSteering   what was measured; outlives them too

    a block:   Source ──> BlockFeed ──────> SendStream ──> receiver ──> Durable ──> FileState
               reads      digest, encode    a socket       disk         control connection

To follow one block, read `block_feed`, `stream` and `session`, in this order: it is read and encoded, it goes
over a data connection, and the receiver says that it has it. All else is a decision that one of them asks
for, or what lies around them.

1. `Sender` opens the source, cuts it into blocks, and begins sessions until the receiver has published the
   file. A session that is lost costs what was on its way: the next one begins with what the receiver has.
2. A session says HELLO and OPEN on its control connection. OPENED tells which blocks are there from an
   earlier run or version, and `resume_by_content` marks those that are the same as durable.
3. `BlockFeed` has worker threads read and encode the next blocks of `BlockSchedule`, a few ahead.
   `KnownPages` asks before that what the receiver has elsewhere.
4. `StreamSupervisor` holds as many data connections as are worth it. Each `SendStream` takes the next block that
   is ready. Where the path is as near as a cable, a thread of the stream's own does all that for a while.
5. Four times a second `SendSteering` feeds what it measured to pure decisions: how many streams
   (`stream_controller`), how hard to compress (`encoding/level_choice`), what to tell the user that it waits
   for (`bottleneck`).
6. When all blocks are on their way, FINISH brings the digest of the whole. FINISHED is the receiver's word
   that the file lies there under its name, and on disk.

`MultiFileSender` lists what lies below its paths (`listing`, `filters`), asks what of it the receiver lacks
(`comparison`), sends large files as above, and small ones in bundles, which are files in memory to a `Sender`
(`file_content`, `bundle_sender`).
"""
