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
        # A class that binds volumes only when their pod has a node (volumeBindingMode: WaitForFirstConsumer): else the
        # volume decides on the zone. Unset: the cluster's default class.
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
          # Two brokers on one node would be one failure.
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels:
                  app.kubernetes.io/name: strandline
      # The base spreads brokers over zones where it can. This insists on it, but then no broker starts on a node without the
      # label topology.kubernetes.io/zone: clouds set it; kubeadm, k3s and kind do not.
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
              # No limit on CPU: a throttled leader is a slow partition. Memory that the broker does not use caches segment
              # files; keep it equal to the request, or a busy broker is the first pod that its node evicts.
              memory: 4Gi
