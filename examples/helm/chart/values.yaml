replicas: 1
persistence: false
