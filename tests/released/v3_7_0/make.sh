#!/bin/bash
# Creates the archives in this directory and ../public.json with the programs of release 3.7.0. Run it in a
# checkout of 6623c6fd4, with helm, etcd and etcdutl on the PATH.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
host=127.0.77.1
lab=$(mktemp -d)
mkdir "$lab"/{consensus,dwcp,points,repository,restores,tokens}
novacron --version 2>&1 | grep 'commit 6623c6fd4'

archive() { # NAME FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse --exclude=__pycache__ \
    -C "$lab/$1" -cf - "${@:2}" | xz -9e > "$here/$1.tar.xz"
}

commit() {
  git add .
  git -c user.name=lab -c user.email=lab@example.com commit -qm "$1"
}

mkdir "$lab/dwcp/dwcp"
git ls-files charts_py/{__init__.py,contract} dwcp_runtime/{__init__.py,cli,encoding,process,transport,vms} |
  grep -v '_test.py$\|conftest.py$' | xargs cp --parents -t "$lab/dwcp/dwcp"
archive dwcp dwcp

python "$here/make_points.py" "$lab/points"
archive points received/recovery-points

python "$here/make_restores.py" "$lab/restores"
archive restores downloading moved

dwcp-runtime api token sso --role admin --proxy --into "$lab/tokens/entries" --header-file "$lab/tokens/sso-header"
archive tokens entries sso-header

# Continue the history of the repository of 3.6.0.
tar -C "$lab/repository" -xf "$here/../v3_6_0/repository.tar.xz"
(
  cd "$lab/repository"
  git reset -q
  git tag -d good bad
  novacron override --layer app/shop --region lab-2 --remove
  novacron override --layer core --region lab-4 --remove
  sed -i 's/^version: .*/version: 3.7.0/' fleet/lab.yaml
  sed -i '/name: lab-2/a\    secrets: {aws: {region: us-east-1}}' fleet/lab.yaml
  sed -i '/name: lab-4/r /dev/stdin' fleet/lab.yaml <<'YAML'
    consensus:
      rightsInMesh: true
      rights:
        - {name: novacron-api, prefix: api/, may: write}
YAML
  sed -i '/^    cdk8s.Helm/i\    if region.postgresql:\n        app.core.postgresql.add_database(job)\n        app.core.postgresql.add_database(job, "archive")\n' \
    fleet/app/main.py
  novacron synth
  commit 'Upgrade, and add two databases'

  # The role of one database stays for a rollback, and that of the other is revoked, which disables it.
  sed -i '/if region.postgresql:/,+3d' fleet/app/main.py
  sed -i '/name: lab-2/a\    patches:\n      ExternalSecret/novacron/postgresql.reports.archive: {$patch: delete}' fleet/lab.yaml
  novacron synth
  commit 'Remove the databases, and revoke one'
  git tag good

  sed -i 's/podinfo:6.9.2/podinfo:6.9.3/' fleet/manifests/lab/shop/web.yaml
  novacron synth
  commit 'Release the shop'
  novacron override --layer app/shop --region lab-2 --commit good
  novacron synth
  commit 'Roll back the shop in lab-2'
  git gc -q --aggressive
)
archive repository .git/{HEAD,objects,packed-refs,refs} .github .gitignore renovate.json fleet generated argocd \
  .novacron/cache/warning-history.json

dwcp-runtime consensus --insecure --name lab-0 --peers 'lab-{i}=127.0.77.{i+1}' \
  --data "$lab/consensus/member" --founding-grant "$lab/consensus/grant" &
trap 'kill $(jobs -p) 2> /dev/null; wait; rm -rf "$lab"' EXIT
curl -sf --retry 60 --retry-delay 1 --retry-all-errors -X PUT --data-binary node-7 $host:9090/v1/keys/vm/42/owner
python "$here/make_schedules.py" $host
dwcp-runtime consensus snapshot --agent http://$host:9090
python "$here/../public.py" $host > "$here/../public.json"
kill $! && wait $!
archive consensus member grant
