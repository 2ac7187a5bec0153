before:
  object.yaml: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: novacron-consensus, namespace: novacron}
    spec:
      template: {spec: {containers: [{name: main, env: []}]}}
after:
  object.yaml: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: novacron-consensus, namespace: novacron}
    spec:
      template: {spec: {containers: [{name: main, env: [{name: NOVACRON_KEY_RIGHTS, value: ""}]}]}}
