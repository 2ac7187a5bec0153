#!/bin/bash
# Creates the archives in this directory with the released programs. Run it in a checkout of the release. Use
# a neutral path, because the data contains it: see README.md for the commands.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH"
host=127.0.73.1
rm -rf lab && mkdir -p lab/{received,sent,tree/.novacron}

keep() { # NAME DIRECTORY FILE...: archive the files as NAME.tar.xz, without local timestamps or owners
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse -C "$2" -cf - "${@:3}" |
    xz -9e > "$here/$1.tar.xz"
}

# A receiver's directory: one complete disk image with its page index, and one partial transfer.
python - <<'PYTHON'
from pathlib import Path

for name, pages in (("whole", 64), ("half", 2048)):
    image = b"".join(b"%s%03x\n" % (name[:4].encode(), page) * 512 for page in range(pages))
    Path(f"lab/sent/{name}.img").write_bytes(image)
PYTHON
dwcp receive lab/received --insecure --listen $host &
dwcp send lab/sent/whole.img $host/vm42/whole.img --insecure
kill $! && wait $!
# The index records the image's modification time. The next receiver rebuilds it with this fixed time.
touch -d 2000-01-01T00:00:00Z lab/received/vm42/whole.img
dwcp receive lab/received --insecure --listen $host &
sleep 2
timeout 3 dwcp send lab/sent/half.img $host/vm42/half.img --insecure --level 0 --rate 16M || true
kill $! && wait $!
ls lab/received/.dwcp/incoming/*.part
keep transfers lab received sent

# A consensus member with one key, a verified snapshot, and the grant that bootstrapped the cluster.
dwcp-runtime consensus --insecure --name lab-0 --peers 'lab-{i}=127.0.73.{i+1}' \
  --data lab/member --founding-grant lab/grant &
until curl -sf -X PUT --data-binary node-7 $host:9090/v1/keys/vm/42/owner; do sleep 1; done
dwcp-runtime consensus snapshot --agent http://$host:9090
kill $! && wait $!
keep consensus lab member grant

# The fleet files, and the manifests generated from them with their lists of owned files.
cp -r fleet schemas lab/tree
ln -s "$PWD/.novacron/bin" lab/tree/.novacron/bin
novacron synth --root lab/tree
keep tree lab/tree fleet generated argocd
rm -r lab
