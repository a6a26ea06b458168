apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  template:
    spec:
      containers:
        - name: strand
          env:
            - name: STRAND_REQUIRE_TLS
              value: "true"
