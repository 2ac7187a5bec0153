# Made by novacron from fleet/production.yaml. Do not edit: change it there, then run `novacron synth`.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: cluster-autoscaler
  namespace: kube-system
  labels:
    app: cluster-autoscaler
    app.kubernetes.io/name: cluster-autoscaler
    app.kubernetes.io/component: nodes
    app.kubernetes.io/part-of: novacron
    app.kubernetes.io/managed-by: novacron-generator
  annotations:
    argocd.argoproj.io/sync-wave: "0"
spec:
  replicas: 1
  selector:
    matchLabels:
      app: cluster-autoscaler
  template:
    metadata:
      labels:
        app: cluster-autoscaler
    spec:
      serviceAccountName: cluster-autoscaler
      priorityClassName: system-cluster-critical
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      tolerations:
      - key: node.kubernetes.io/not-ready
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 15
      - key: node.kubernetes.io/unreachable
        operator: Exists
        effect: NoExecute
        tolerationSeconds: 15
      containers:
      - name: cluster-autoscaler
        image: registry.k8s.io/autoscaling/cluster-autoscaler:v1.36.1@sha256:461388d03eb5b55db58941ee7a81d9a619dd15302b01cbab9f5a9946715994b4
        imagePullPolicy: IfNotPresent
        command:
        - ./cluster-autoscaler
        args:
        - --cloud-provider=aws
        - --aws-use-static-instance-list=true
        - --nodes=4:27:novacron-a
        - --nodes=3:27:novacron-b
        - --nodes=3:26:novacron-c
        - --nodes=1:7:novacron-spot-a
        - --nodes=1:7:novacron-spot-b
        - --nodes=1:6:novacron-spot-c
        - --enforce-node-group-min-size=true
        - --balance-similar-node-groups=true
        - --expander=least-waste
        ports:
        - name: http
          containerPort: 8085
          protocol: TCP
        resources:
          requests:
            cpu: 100m
            memory: 600Mi
          limits:
            memory: 600Mi
        livenessProbe:
          httpGet:
            path: /health-check
            port: 8085
          periodSeconds: 10
          failureThreshold: 6
        readinessProbe:
          httpGet:
            path: /health-check
            port: 8085
          periodSeconds: 10
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities:
            drop:
            - ALL
