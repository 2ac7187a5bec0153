"""Builds the container images from Debian packages and locked wheels, without a registry or container engine.

Start with `build.py`, which assembles the layers of each image. `debian_mirror.py` and `debian_archive.py`
download and unpack Debian packages, `python_files.py` and `lock_file.py` add the Python packages, and
`exclusions.py` removes unused files. `file_tree.py` packs a layer, `archive.py` writes the OCI archive, and
`bill_of_materials.py` writes the SBOM. `__main__.py` is the command line.

Unlike the `Dockerfile`, this builder gives reproducible digests.
"""
