apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  template:
    spec:
      securityContext:
        runAsUser: null
        runAsGroup: null
        fsGroup: null
