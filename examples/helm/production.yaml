replicas: 3
persistence: true
