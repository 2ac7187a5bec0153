#!/bin/bash
# Creates repository.tar.xz with the programs of release 3.4.0. Run it in a checkout of 4319e97c.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/repository"
novacron --version 2>&1 | grep 'commit 4319e97c'

# Add PostgreSQL and backups to the repository of 3.3.0, and the files of `novacron init`.
tar -C "$lab/repository" -xf "$here/../v3_3_0/repository.tar.xz"
(
  cd "$lab/repository"
  git init -q
  git add .
  git -c user.name=lab -c user.email=lab@example.com commit -qm 'Import the repository'
  cat >> fleet/lab.yaml <<'YAML'
    provider: aws
    addOns: {}
    postgresql: {}
    backup: {enabled: true, bucket: {name: lab-backups, region: us-east-1}}
YAML
  novacron init
  novacron synth
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --exclude=__pycache__ -cf - \
    .github .gitignore fleet generated argocd | xz -9e > "$here/repository.tar.xz"
)
rm -rf "$lab"
