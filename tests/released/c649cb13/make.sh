#!/bin/bash
# Creates the archives in this directory with the programs of release c649cb13. Run it
# in a checkout of that release. Use a neutral path, because the data contains it: see ../README.md.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
host=127.0.73.1
lab=$(mktemp -d lab.XXXXXX)
mkdir "$lab/dwcp" "$lab/points"

archive() { # NAME DIRECTORY FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse -C "$2" -cf - "${@:3}" |
    xz -9e > "$here/$1.tar.xz"
}

find charts_py/__init__.py charts_py/contract dwcp_runtime/{__init__.py,cli,encoding,machines,process,transport} \
  -name '*.py' ! -name '*_test.py' ! -name conftest.py -exec cp --parents -t "$lab/dwcp" {} +
archive dwcp "$lab" dwcp

python "$here/make_points.py" "$lab/points"
archive points "$lab/points" received/recovery-points db@kvm-1.example.state

dwcp-runtime consensus --insecure --name lab-0 --peers 'lab-{i}=127.0.73.{i+1}' \
  --data "$lab/member" --founding-grant "$lab/grant" &
until curl -sf -X PUT --data-binary node-7 $host:9090/v1/keys/vm/42/owner; do sleep 1; done
dwcp-runtime consensus snapshot --agent http://$host:9090
kill $! && wait $!
archive consensus "$lab" member grant
rm -r "$lab"
