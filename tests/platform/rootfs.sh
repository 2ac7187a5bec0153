#!/bin/bash
# Unpack the file systems of the test images into the directory $1: PgBouncer, Redis and Alertmanager from Debian,
# PostgreSQL from conda-forge, and Barman from PyPI. The file $2 has the apt sources. It needs root, for chroot.
set -euo pipefail
out=$1 apt=$1/apt packages=usr/lib/python3/dist-packages

mkdir -p "$apt"/{lists/partial,archives/partial,empty} "$out"/debian/usr/{bin,sbin,lib,lib64}
touch "$apt/status"
options=(-qq -o Dir::State="$apt" -o Dir::State::status="$apt/status" -o Dir::Cache="$apt" -o APT::Sandbox::User=
  -o Dir::Etc::SourceList="$2" -o Dir::Etc::SourceParts="$apt/empty" -o APT::Install-Recommends=false)
apt-get "${options[@]}" update
apt-get "${options[@]}" install -y --download-only bash dash coreutils grep sed findutils libc-bin python3 libpq5 \
  libstdc++6 pgbouncer redis-server
for link in bin sbin lib lib64; do ln -sfn usr/$link "$out/debian/$link"; done
for deb in "$apt"/archives/*.deb; do
  case $(basename "$deb") in perl* | libperl* | systemd_*) continue ;; esac
  dpkg-deb --fsys-tarfile "$deb" |
    tar -x --keep-directory-symlink -C "$out/debian" --exclude=./usr/share/{doc,man,locale,info}
done
(cd "$apt" && apt-get "${options[@]}" download prometheus-alertmanager)
dpkg-deb -x "$apt"/prometheus-alertmanager_*.deb "$out/alertmanager"
rm -r "$apt"
cd "$out/debian"
install -d -m 1777 tmp
printf '%s\n' root:x:0:0::/root:/bin/sh postgres:x:26:26::/var/lib/postgresql:/bin/bash \
  pgbouncer:x:998:996::/:/bin/sh >etc/passwd
printf '%s\n' root:x:0: postgres:x:26: pgbouncer:x:996: >etc/group

install_postgresql() { # DIRECTORY VERSION
  micromamba create -q -y --always-copy -p "$1/opt/pg" --relocate-prefix /opt/pg -c conda-forge \
    --override-channels "postgresql=$2"
  rm -rf "$1"/opt/pg/{include,man,conda-meta,share/{doc,man}}
  find "$1" -name '*.a' -delete
}
install_postgresql "$out/postgresql" 18.6
install_postgresql "$out/old-postgresql" 17

# The versions are those of the plugin's containers/sidecar-requirements.txt. Azure and Google are omitted.
uv pip install -q --link-mode copy --python-version 3.13 --no-deps --target tmp/packages \
  barman==3.19.1 boto3==1.43.56 botocore==1.43.56 s3transfer==0.19.2 jmespath python-dateutil six urllib3 \
  lz4==4.4.5 zstandard==0.25.0 psycopg2-binary
mkdir -p "$out/barman/usr/local" "$out/barman/usr/lib/python3"
mv tmp/packages/bin "$out/barman/usr/local/bin"
sed -i '1s|.*|#!/usr/bin/python3|' "$out"/barman/usr/local/bin/*
find tmp/packages/botocore/data -mindepth 1 -maxdepth 1 -type d ! -name s3 ! -name sts -exec rm -r {} +
# The pod's root file system is read-only, so without bytecode every WAL file would recompile boto3.
# With -I, Python ignores the Makefile's PYTHONPYCACHEPREFIX, which would put the bytecode where no pod reads it.
compile=(chroot . python3 -I -m compileall -q --invalidation-mode unchecked-hash)
"${compile[@]}" /usr/lib/python3.13
"${compile[@]}" -s /tmp/packages -p "/$packages" /tmp/packages
[ -d tmp/packages/boto3/__pycache__ ] || { echo "error: boto3 has no bytecode next to its source" >&2; exit 1; }
mv tmp/packages "$out/barman/$packages"
