"""The file transfer commands of `dwcp`: `send`, `get`, `ls`, `rm`, `check` and `receive`.

Each command has a module of its name, except that `remote_directory.py` holds `ls` and `rm`. Start with
`send.py` and `receive.py`.
"""
