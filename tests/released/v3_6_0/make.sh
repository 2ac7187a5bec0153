#!/bin/bash
# Creates the archives in this directory with the programs of release 3.6.0. Run it in a
# checkout of f55ceb4c, with helm on the PATH.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/restores" "$lab/repository"
novacron --version 2>&1 | grep 'commit f55ceb4c'

archive() { # NAME FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --exclude=__pycache__ -C "$lab/$1" -cf - "${@:2}" |
    xz -9e > "$here/$1.tar.xz"
}

commit() {
  git add .
  git -c user.name=lab -c user.email=lab@example.com commit -qm "$1"
}

python "$here/make_restores.py" "$lab/restores"
archive restores finished interrupted survived undone

# Continue the history of the repository of 3.5.0.
tar -C "$lab/repository" -xf "$here/../v3_5_0/repository.tar.xz"
(
  cd "$lab/repository"
  git init -q --template= --initial-branch=main
  commit 'Import the repository'

  sed -i 's/^version: .*/version: 3.6.0/' fleet/lab.yaml
  sed -i '/name: lab-1/r /dev/stdin' fleet/lab.yaml <<'YAML'
    api: {host: api.lab-1.example.com}
    dns: {provider: route53, issuer: {name: letsencrypt}}
    security: {certificates: cert-manager, issuer: {name: novacron-ca}}
    secrets: {aws: {region: us-east-1}}
    redis: {users: true}
YAML
  cat >> fleet/lab.yaml <<'YAML'
  - name: lab-4
    addOns: {}
    serviceMesh: {enabled: true}
YAML
  sed -i '/app.core.api.allow_from(job)/r /dev/stdin' fleet/app/main.py <<'PYTHON'

    if region.redis:
        cache = app.core.redis.add_user(job)
        secret = kplus.Secret.from_secret_name(chart, "cache", cache.secret_name)
        job.containers[0].env.add_variable("REDIS_URL", secret.env_value("uri"))
PYTHON
  novacron synth
  commit 'Upgrade, and add Redis, a public API and a region'
  git tag good

  sed -i 's/podinfo:6.9.1/podinfo:6.9.2/' fleet/manifests/lab/shop/web.yaml
  sed -i 's/maxReplicas: 3/maxReplicas: 4/' fleet/lab.yaml
  novacron synth
  commit 'Release the shop, and scale the API'
  git tag bad

  # The first override also holds lab-4, which follows lab-2 in the rollout.
  novacron override --layer app/shop --region lab-2 --commit good
  novacron override --layer core --region lab-4 --commit good
  novacron synth
  commit 'Roll back the shop in lab-2, and core in lab-4'
  git gc -q --aggressive
)
archive repository .git/{HEAD,objects,packed-refs,refs} .github .gitignore renovate.json fleet generated argocd
rm -rf "$lab"
