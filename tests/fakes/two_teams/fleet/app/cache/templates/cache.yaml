apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}
spec:
  replicas: 1
  selector:
    matchLabels: {app: {{ .Release.Name }}}
  template:
    metadata:
      labels: {app: {{ .Release.Name }}}
    spec:
      containers:
        - name: memcached
          image: {{ .Values.image }}
          args: ["--memory-limit={{ .Values.megabytes }}"]
          ports:
            - {name: memcached, containerPort: 11211}
          readinessProbe:
            tcpSocket: {port: memcached}
          livenessProbe:
            tcpSocket: {port: memcached}
          lifecycle:
            preStop:
              sleep: {seconds: 5}
          resources:
            requests: {cpu: 10m, memory: {{ .Values.megabytes }}Mi}
            limits: {memory: {{ mul .Values.megabytes 2 }}Mi}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: {app: {{ .Release.Name }}}
  ports:
    - {name: memcached, port: 11211, targetPort: memcached}
