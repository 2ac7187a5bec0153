#!/bin/bash
# Creates the archives in this directory with the programs of release 3.3.0. Run it in a
# checkout of d1bf0da9.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/points" "$lab/repository"

# Only this release has the package, so the import fails if another version of NovaCron is found first.
python -P -c 'import charts_py.rendered.compare'

archive() { # NAME DIRECTORY FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse -C "$2" -cf - "${@:3}" |
    xz -9e > "$here/$1.tar.xz"
}

commit() {
  git add fleet generated argocd
  git -c user.name=lab -c user.email=lab@example.com commit -qm "$1"
}

python "$here/make_points.py" "$lab/points"
archive points "$lab/points" received/recovery-points state

# Continue the history of the repository of 3.2.0.
tar -C "$lab/repository" -xf "$here/../v3_2_0/repository.tar.xz"
(
  cd "$lab/repository"
  git init -q
  commit 'Import the repository'
  novacron synth --forget-removed
  commit 'Upgrade, and forget the removed objects'

  # A second region makes a rollout adopt the Applications, and a moved object adds a handover to that rollout.
  echo '  - name: lab-2' >> fleet/lab.yaml
  printf '  regions:\n    lab-2: {image: "quay.io/curl/curl:8.18.0"}\n' >> fleet/images/reports/lab.yaml
  novacron synth
  commit 'Add a region'
  mv fleet/manifests/lab/billing/orders.yaml fleet/manifests/lab/shop
  novacron synth
)
archive repository "$lab/repository" --exclude=__pycache__ fleet generated argocd
rm -rf "$lab"
