before:
  object.yaml: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: novacron-consensus, namespace: novacron}
    spec:
      template:
        spec:
          containers:
            - {name: main, args: [--mesh-rights], env: [{name: NOVACRON_KEY_RIGHTS, value: "shop/web:write:shop/"}]}
after:
  object.yaml: |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: novacron-consensus, namespace: novacron}
    spec:
      template:
        spec:
          containers:
            - {name: main, args: [--mesh-rights], env: [{name: NOVACRON_KEY_RIGHTS, value: ""}]}
