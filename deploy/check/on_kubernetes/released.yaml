# Takes from the StatefulSet what the first release (87c8b2a) lacks: the cluster key, the admin socket and /startedz.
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
            - {name: STRAND_TLS_NAMES, $patch: delete}
            - {name: STRAND_SERVER, $patch: delete}
          startupProbe:
            httpGet: null
            grpc: {port: 7700, service: startup}
          readinessProbe:
            httpGet: null
            grpc: {port: 7700, service: ""}
          volumeMounts:
            - {mountPath: /etc/strandline-key, $patch: delete}
      volumes:
        - {name: cluster-key, $patch: delete}
