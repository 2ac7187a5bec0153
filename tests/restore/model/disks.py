"""The storage system, which exists apart from the PersistentVolumes that refer to it."""

from collections.abc import MutableMapping


class Disks(MutableMapping):
    """The content of each volume's storage, by the volume's name.

    Attributes:
        data: The content of each block disk and directory, by its location.
        locations: The location of each volume. That of a block disk is the volume's name.
    """

    def __init__(self):
        self.data = {}
        self.locations = {}

    def attach(self, volume, location):
        """Like `mkdir -p`, accept a directory that exists."""
        self.locations[volume] = location
        self.data.setdefault(location, "")

    def volumes_at(self, location):
        return {volume for volume, each in self.locations.items() if each == location}

    def __getitem__(self, volume):
        return self.data[self.locations[volume]]

    def __setitem__(self, volume, content):
        self.data[self.locations.setdefault(volume, volume)] = content

    def __delitem__(self, volume):
        del self.data[self.locations[volume]]

    def __iter__(self):
        return (volume for volume, location in self.locations.items() if location in self.data)

    def __len__(self):
        return sum(1 for _ in self)
