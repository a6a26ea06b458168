apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: strandline
spec:
  serviceName: strandline-brokers
  replicas: 3
  # The first start needs all brokers at once. Updates still go one by one, from the highest ordinal down, but ignore the
  # state of lower ordinals. The preStop drain keeps a broker running while others need it.
  podManagementPolicy: Parallel
  updateStrategy:
    type: RollingUpdate
    # No `partition`: applying this file would undo an operator's patch of it.
  # A ready broker has caught up; the update continues this long afterwards. Older clusters ignore this with `Parallel`
  # (kubernetes/kubernetes#119234; 1.34 honours it) and stop the next broker as soon as this one is ready, which is safe.
  minReadySeconds: 10
  revisionHistoryLimit: 10
  selector:
    matchLabels:
      app.kubernetes.io/name: strandline
  persistentVolumeClaimRetentionPolicy:
    whenDeleted: Retain
    # An accidental scale-down loses no data. Delete a decommissioned broker's claim by hand: the cluster rejects a broker
    # that starts with that volume.
    whenScaled: Retain
  # Kubernetes rejects changes to this (kubernetes/enhancements#661). To enlarge volumes, raise the size in each claim,
  # run `kubectl delete statefulset strandline --cascade=orphan` (the pods keep running), then apply the new size.
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests:
            storage: 10Gi
  template:
    metadata:
      labels:
        app.kubernetes.io/name: strandline
    spec:
      serviceAccountName: strandline
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Covers the preStop drain (1 h) and the shutdown (30 s), plus a margin.
      terminationGracePeriodSeconds: 3660
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile:
          type: RuntimeDefault
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels:
                    app.kubernetes.io/name: strandline
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: strandline
      containers:
        - name: strand
          image: strandline
          args:
            - broker
            - --config=/etc/strandline/strand.toml
            # The id is the number at the end of the pod name.
            - --id=hostname
            # A pod may reuse an address from another cluster. Brokers with a different cluster name are rejected.
            - --cluster-name=$(POD_NAMESPACE)
            - --advertise-grpc={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:7700
            - --advertise-peer={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:7701
            - --advertise-kafka={hostname}.strandline-brokers.$(POD_NAMESPACE).svc:9092
          env:
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            # The services' names, for the broker's certificate, which also holds its advertised names.
            # The console, the management API and the registry refuse other host names.
            - name: STRAND_TLS_NAMES
              value: >-
                strandline, strandline.$(POD_NAMESPACE), strandline.$(POD_NAMESPACE).svc,
                strandline.$(POD_NAMESPACE).svc.cluster.local, strandline-brokers, strandline-brokers.$(POD_NAMESPACE).svc
            # Variables, because an earlier release would refuse the flags or the keys.
            - name: STRAND_AMQP
              value: 0.0.0.0:5672
            - name: STRAND_MANAGEMENT
              value: 0.0.0.0:15672
            - name: STRAND_REGISTRY
              value: 0.0.0.0:8081
            # The preStop hook and `kubectl exec` use the admin socket, which needs no login.
            - name: STRAND_SERVER
              value: /var/lib/strandline/data/admin.sock
            # The node's zone. Kubernetes labels the pod with it since 1.35 (1.33 with the feature gate
            # PodTopologyLabelsAdmission). Otherwise the value is empty, which means no rack.
            - name: STRAND_RACK
              valueFrom:
                fieldRef:
                  fieldPath: metadata.labels['topology.kubernetes.io/zone']
            # One thread per requested core, rounded up. A process sees its CPU limit but not its request, so by default
            # it would start a thread for every core of the node.
            - name: STRAND_CORES
              valueFrom:
                resourceFieldRef:
                  resource: requests.cpu
                  divisor: "1"
          ports:
            - name: grpc
              containerPort: 7700
            - name: peer
              containerPort: 7701
            - name: http
              containerPort: 7702
            - name: kafka
              containerPort: 9092
            - name: amqp
              containerPort: 5672
            - name: management
              containerPort: 15672
            - name: registry
              containerPort: 8081
          # All probes use the HTTP port: it needs neither TLS nor a login for them, and has its own connection limit.
          # Passes once the broker has recovered its data. Allows up to an hour.
          startupProbe:
            httpGet: {port: http, path: /startedz}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 720
          # Passes when the broker is serving and all its replicas have caught up.
          readinessProbe:
            httpGet: {port: http, path: /readyz}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          # Passes while the broker's threads run. A restart does not help if other brokers are down.
          livenessProbe:
            httpGet: {port: http, path: /healthz}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          lifecycle:
            preStop:
              exec:
                # Transfers leadership, and waits while any partition would lose its quorum without this broker (a
                # disruption budget blocks only evictions). The broker leads again after its next start. An update that
                # starts while another broker is down therefore waits for that broker, for up to an hour.
                command: [/strand, cluster, drain, --self, --wait, --timeout=1h]
          # Keep the memory request equal to the limit. The kubelet counts active page cache as used memory and first
          # evicts pods that exceed their request, without a drain (kubernetes.io, "Node-pressure Eviction", active_file).
          resources:
            requests:
              cpu: 250m
              memory: 2Gi
            limits:
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: data
              mountPath: /var/lib/strandline
            - name: config
              mountPath: /etc/strandline
              readOnly: true
            # Not a subPath, which Kubernetes would not update when the key is rotated.
            - name: cluster-key
              mountPath: /etc/strandline-key
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: strandline
        # Pods wait until you have created this Secret; see the README.
        - name: cluster-key
          secret:
            secretName: strandline-cluster-key
            # 0440: the file belongs to root and to fsGroup.
            defaultMode: 288
