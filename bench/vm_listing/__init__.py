"""The benchmark of the VM list and the boot order of a replica store with a long history."""
