apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  minReadySeconds: 30
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        # Use a class with volumeBindingMode: WaitForFirstConsumer, or the volume determines the pod's zone. If unset, the
        # cluster's default class is used.
        # storageClassName: fast
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 200Gi
  template:
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: null
          # Two brokers on one node would fail together.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strandline
      # The base prefers to spread brokers over zones. Uncomment this to require it. Brokers then start only on nodes with
      # the label topology.kubernetes.io/zone, which cloud providers set but kubeadm, k3s and kind do not.
      # topologySpreadConstraints:
      #   - $patch: replace
      #   - topologyKey: topology.kubernetes.io/zone
      #     maxSkew: 1
      #     whenUnsatisfiable: DoNotSchedule
      #     labelSelector:
      #       matchLabels:
      #         app.kubernetes.io/name: strandline
      containers:
        - name: strand
          resources:
            requests:
              cpu: "2"
              memory: 4Gi
            limits:
              # No CPU limit: throttling a leader slows its partitions. Spare memory caches segment files. Keep the limit
              # equal to the request, or a busy broker is the first pod that its node evicts.
              memory: 4Gi
