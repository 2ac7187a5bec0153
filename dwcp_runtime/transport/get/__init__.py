"""Downloads (`dwcp get`): transfers in which the receiver opens the connections.

`Downloader` in `downloader` requests a file and stores it, and `GetServer` in `server` sends it. The data is
moved by the same sender and receiver as in any other transfer. `readable_file` decides which files may be
downloaded. Start reading at `downloader`.
"""
