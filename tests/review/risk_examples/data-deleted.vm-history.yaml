before:
  config.yaml: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: novacron-dwcp-config, namespace: novacron}
    data: {dwcp.yaml: "history: {keepWeekly: 52}"}
  store.yaml: &store |
    apiVersion: apps/v1
    kind: StatefulSet
    metadata: {name: novacron-dwcp-store, namespace: novacron}
    spec:
      template:
        spec:
          containers:
            - name: dwcp-network
              args: [--config, /etc/novacron/dwcp.yaml]
              volumeMounts: [{name: config, mountPath: /etc/novacron}]
          volumes: [{name: config, configMap: {name: novacron-dwcp-config}}]
after:
  config.yaml: |
    apiVersion: v1
    kind: ConfigMap
    metadata: {name: novacron-dwcp-config, namespace: novacron}
    data: {dwcp.yaml: "history: {keepWeekly: 4}"}
  store.yaml: *store
