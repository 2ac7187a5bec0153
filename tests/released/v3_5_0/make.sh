#!/bin/bash
# Creates the archives in this directory with the programs of release 3.5.0. Run it in a
# checkout of 847cab96, with helm on the PATH.
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)
export PATH="$PWD/.venv/bin:$PWD/.novacron/bin:$PATH" PYTHONPATH="$PWD"
lab=$(mktemp -d)
mkdir "$lab/restores" "$lab/repository"
novacron --version 2>&1 | grep 'commit 847cab96'

archive() { # NAME FILE...
  tar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --exclude=__pycache__ -C "$lab/$1" -cf - "${@:2}" |
    xz -9e > "$here/$1.tar.xz"
}

commit() {
  git add .
  git -c user.name=lab -c user.email=lab@example.com commit -qm "$1"
}

python "$here/make_restores.py" "$lab/restores"
archive restores finished.json half-restored.json

# Continue the history of the repository of 3.4.0.
tar -C "$lab/repository" -xf "$here/../v3_4_0/repository.tar.xz"
(
  cd "$lab/repository"
  git init -q
  commit 'Import the repository'

  image=ghcr.io/cloudnative-pg/postgresql:18.6-minimal-trixie
  sed -i -e 's/^version: .*/version: 3.5.0/' -e '/^argocd:/a\  version: "3.2"' \
    -e "s|postgresql: {}|postgresql: {image: \"$image\", upgradedTo: 18}|" fleet/lab.yaml

  mkdir -p fleet/app/settings/templates
  echo '{apiVersion: v2, name: settings, version: 1.0.0}' > fleet/app/settings/Chart.yaml
  echo 'format: html' > fleet/app/settings/values.yaml
  echo '{apiVersion: v1, kind: ConfigMap, metadata: {name: settings}, data: {{ toJson .Values }} }' \
    > fleet/app/settings/templates/settings.yaml
  sed -i '/^    return app/i\    cdk8s.Helm(chart, "settings", chart="fleet/app/settings", values={"format": "csv"})' \
    fleet/app/main.py

  cat > fleet/manifests/lab/shop/deregister.yaml <<'YAML'
apiVersion: batch/v1
kind: Job
metadata:
  name: deregister
  annotations: {argocd.argoproj.io/hook: PostDelete}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: deregister
          image: quay.io/curl/curl:8.17.0
          resources:
            requests: {cpu: 50m, memory: 64Mi}
            limits: {memory: 64Mi}
YAML
  echo '{apiVersion: scheduling.k8s.io/v1, kind: PriorityClass, metadata: {name: shop-batch}, value: 10}' \
    > fleet/manifests/lab/shop/priority.yaml
  echo '  - name: lab-3' >> fleet/lab.yaml
  novacron init
  novacron synth
  commit 'Upgrade, and add a region'

  # After these removals, only the annotations of the shop's AppProject explain its remaining permissions.
  sed -i '/name: lab-3/d' fleet/lab.yaml
  rm fleet/manifests/lab/shop/priority.yaml
  novacron synth
)
archive repository .github .gitignore renovate.json fleet generated argocd
rm -rf "$lab"
