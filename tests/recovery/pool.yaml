# A team that is not in Git, so that Argo CD reverts none of the changes of workload_scenario.py.
apiVersion: v1
kind: Namespace
metadata: {name: pool}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: dedicated, namespace: pool}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: dedicated, namespace: pool}
spec:
  replicas: 1
  selector: {matchLabels: {app: dedicated}}
  template:
    metadata: {labels: {app: dedicated}}
    spec:
      nodeSelector: {kubernetes.io/hostname: node-c-0}
      tolerations: [{key: dedicated, operator: Exists, effect: NoSchedule}]
      containers:
        - name: web
          image: registry.example/web:1.0
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: dedicated}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: stopped, namespace: pool}
spec:
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: stopped, namespace: pool}
spec:
  replicas: 1
  selector: {matchLabels: {app: stopped}}
  template:
    metadata: {labels: {app: stopped}}
    spec:
      nodeSelector: {topology.kubernetes.io/zone: b}
      containers:
        - name: web
          image: registry.example/web:1.0
          volumeMounts: [{name: data, mountPath: /data}]
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: stopped}
