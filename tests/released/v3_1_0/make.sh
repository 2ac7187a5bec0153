#!/bin/bash
# Creates the archives in this directory with the programs of release 3.1.0. Run it in a
# checkout of 17b25c95. Use a neutral path, because the data contains it: see ../README.md.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/points" "$lab/repository"

# Only this release has both modules, so the import fails if another version of NovaCron is found first.
python -P -c 'import charts_py.tree.generator_version, dwcp_runtime.vms.recovery_points.scrub'

archive() { # NAME DIRECTORY FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --sparse -C "$2" -cf - "${@:3}" |
    xz -9e > "$here/$1.tar.xz"
}

python "$here/make_points.py" "$lab/points"
archive points "$lab/points" received/recovery-points db@kvm-1.example.state

# The example with an app and Argo CD, extended with add-ons and custom manifests. Its Helm chart is removed,
# because only the long tests have `helm`.
cp -r examples/fleet_app/fleet "$lab/repository"
(
  cd "$lab/repository"
  rm -r fleet/app/test_app.py fleet/app/cache
  sed -i '/# Render a Helm chart/,/^    )/d' fleet/app/main.py
  cat >> fleet/lab.yaml <<'YAML'
    addOns: {}
    serviceMesh: {enabled: true}
    monitoring: {prometheus: true}
    backup:
      enabled: true
      bucket: {name: lab-backups, region: us-east-1}
YAML
  mkdir -p fleet/manifests/lab/shop
  echo 'namespace: shop' > fleet/manifests/lab/shop/.novacron.yaml
  cat > fleet/manifests/lab/shop/shop.yaml <<'YAML'
apiVersion: v1
kind: Namespace
metadata: {name: shop}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: orders}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 1Gi}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: shop-node-reader}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [get]}
YAML
  novacron synth
)
archive repository "$lab/repository" --exclude=__pycache__ fleet generated argocd
rm -rf "$lab"
