apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  minReadySeconds: 0
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Delete
    whenScaled: Delete
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 1Gi
  template:
    spec:
      containers:
        - name: strand
          # These override the base's config file.
          env:
            - name: STRAND_LOG_FORMAT
              value: text
            - name: STRAND_REQUEST_BYTES_MAX
              value: 64MiB
            - name: STRAND_PRODUCE_BYTES_IN_FLIGHT_MAX
              value: 64MiB
            - name: STRAND_FETCH_BYTES_IN_FLIGHT_MAX
              value: 64MiB
          resources:
            requests:
              cpu: 50m
              memory: 512Mi
            limits:
              memory: 512Mi
