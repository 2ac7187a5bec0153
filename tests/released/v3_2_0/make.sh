#!/bin/bash
# Creates the archives in this directory with the programs of release 3.2.0. Run it in a
# checkout of 709c6304. Use a neutral path, because the data contains it: see ../README.md.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/points" "$lab/repository"

# Only this release has both modules, so the import fails if another version of NovaCron is found first.
python -P -c 'import charts_py.review.documents, charts_py.synth.removals'

archive() { # NAME DIRECTORY FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse -C "$2" -cf - "${@:3}" |
    xz -9e > "$here/$1.tar.xz"
}

python "$here/make_points.py" "$lab/points"
archive points "$lab/points" received/recovery-points state

# The example with an app and separate Applications, extended with add-ons, more teams and a team's images. Its Helm
# chart is removed, because only the long tests have `helm`.
cp -r examples/fleet_app/fleet "$lab/repository"
(
  cd "$lab/repository"
  rm -r fleet/app/test_app.py fleet/app/cache
  sed -i '/# Render a Helm chart/,/^    )/d' fleet/app/main.py
  cat >> fleet/lab.yaml <<'YAML'
    addOns: {}
    serviceMesh: {enabled: true}
    monitoring: {prometheus: true}
YAML
  mkdir -p fleet/images/reports fleet/manifests/lab/{billing,legacy}
  printf 'curl:\n  image: quay.io/curl/curl:8.17.0\n' > fleet/images/reports/lab.yaml
  for team in billing legacy; do
    echo "namespace: $team" > fleet/manifests/lab/$team/.novacron.yaml
    printf 'apiVersion: v1\nkind: Namespace\nmetadata: {name: %s}\n' $team > fleet/manifests/lab/$team/namespace.yaml
  done
  cat > fleet/manifests/lab/shop/orders.yaml <<'YAML'
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders, namespace: shop}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
YAML
  cat > fleet/manifests/lab/shop/reader.yaml <<'YAML'
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: shop-node-reader}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
YAML
  git init -q
  novacron synth
  git add fleet generated argocd
  git -c user.name=lab -c user.email=lab@example.com commit -qm 'Add the teams'

  # These changes leave removal records: an emptied directory, a kind that is kept for pruning, and a moved object.
  rm -r fleet/manifests/lab/legacy fleet/manifests/lab/shop/reader.yaml
  mv fleet/manifests/lab/shop/orders.yaml fleet/manifests/lab/billing
  novacron synth
)
archive repository "$lab/repository" --exclude=__pycache__ fleet generated argocd
rm -rf "$lab"
