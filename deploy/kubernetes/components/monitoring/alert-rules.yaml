# Alerts, each with the first steps to take. `deploy/check` tests them with alert-rules.test.yaml, and a broker test
# checks that every metric used here exists.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: strandline
spec:
  groups:
    - name: strandline
      rules:
        - alert: StrandlineBrokerDown
          # The cluster size that the running brokers report, minus the brokers that are up. `up == 0` is not enough: a
          # pod that is not running has no endpoint and so no `up` series. If no broker is running, the last size reported
          # within the past hour is used.
          expr: >-
            (max by (namespace, job) (strandline_brokers)
            or max by (namespace, job) (last_over_time(strandline_brokers[1h])))
            - (sum by (namespace, job) (up)
            or 0 * max by (namespace, job) (last_over_time(strandline_brokers[1h])))
            > 0
          for: 2m
          labels:
            severity: critical
          annotations:
            summary: "Brokers of {{ or $labels.namespace $labels.job }} that are down: {{ $value }}"
            description: >-
              They have not responded for 2 minutes. Partitions stay available while a quorum of their replicas is up;
              losing another broker may stop them. `strand cluster brokers` lists them as unreachable, and
              strandline_peer_connected is 0 for them. Check the pods' events and previous logs. Remove a broker that will
              not return with `strand cluster decommission`.
        - alert: StrandlineBrokerNotReady
          expr: strandline_ready == 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: "Broker {{ $labels.instance }} is not ready"
            description: >-
              For 15 minutes some of its replicas have been unavailable or catching up. Its /readyz says which, and why.
        - alert: StrandlineLeaderlessPartitions
          expr: max by (namespace, job) (strandline_leaderless_partitions) > 0
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} partitions have no leader"
            description: >-
              They accept no writes and serve no reads. Most likely too few of their brokers are up to form a quorum.
              `strand cluster health` names the brokers and partitions.
        - alert: StrandlineUnderReplicatedPartitions
          expr: sum by (namespace, job) (strandline_under_replicated_partitions) > 0
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "{{ $value }} partitions have replicas that are not in sync"
            description: >-
              Replicas have been down or lagging for 10 minutes. No acknowledged record is lost, but the partitions
              tolerate fewer failures. `strand cluster health` names the brokers and partitions.
        - alert: StrandlineFollowerLags
          expr: max by (namespace, job, follower) (strandline_follower_lag_entries) > 10000
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "Broker {{ $labels.follower }} is {{ $value }} batches behind"
            description: >-
              One of its replicas has been more than 10,000 batches behind the leader for 10 minutes. Check its disk, CPU
              and network.
        - alert: StrandlineDiskNearlyFull
          expr: strandline_data_free_bytes / strandline_data_size_bytes < 0.15
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
            description: >-
              A broker with a full disk rejects writes until there is space again; nothing is lost. Lower retention
              (retention.ms, retention.bytes), add a broker and rebalance, or enlarge the volumes: raise the size in each
              claim, run `kubectl delete statefulset strandline --cascade=orphan`, then apply the new size.
        # A broker rejects writes only when a few MiB are free (docs/reference/resources.md).
        - alert: StrandlineDiskFull
          expr: strandline_data_free_bytes / strandline_data_size_bytes < 0.05
          for: 1m
          labels:
            severity: critical
          annotations:
            summary: "The data disk of {{ $labels.instance }} has {{ $value | humanizePercentage }} left"
            description: >-
              The broker will soon reject writes. Lower retention (retention.ms, retention.bytes), or enlarge the volumes:
              raise the size in each claim, run `kubectl delete statefulset strandline --cascade=orphan`, then apply the
              new size.
        - alert: StrandlineSyncFailed
          expr: increase(strandline_failed_syncs_total[15m]) > 0
          labels:
            severity: critical
          annotations:
            summary: "The disk of {{ $labels.instance }} failed to sync"
            description: >-
              The affected replicas have stopped permanently and acknowledge no more writes; other replicas take over as
              leaders. Replace the disk: drain the broker, give it an empty volume, and restart it.
        - alert: StrandlineDamageFound
          expr: increase(strandline_damaged_segments_total[15m]) > 0
          labels:
            severity: critical
          annotations:
            summary: "Files of {{ $labels.instance }} are damaged"
            description: >-
              Stored data no longer matches its checksum. The broker does not serve it, and repairs it from another
              replica if one has it. The broker's log gives the file and byte position. The disk may be failing.
        - alert: StrandlineReplicasStopped
          expr: strandline_stopped_partitions > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} replicas on {{ $labels.instance }} have stopped"
            description: >-
              The cause is a failed sync, or damage that no other replica could repair. The broker's /readyz says which.
        - alert: StrandlineReplicasInDoubt
          expr: strandline_replicas_in_doubt > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $value }} replicas on {{ $labels.instance }} may have forgotten records in a power cut"
            description: >-
              They belong to topics with durability page-cache, and stay out of the quorum until a leader has restored the
              records that they may have lost. Start every broker that you can. If too few replicas are intact, `strand
              topic accept-loss` resumes with the remaining records. The broker's /readyz lists the partitions.
        - alert: StrandlineLossAccepted
          expr: increase(strandline_accepted_losses_total[15m]) > 0
          labels:
            severity: warning
          annotations:
            summary: "Replicas on {{ $labels.instance }} have started after a power cut with what was left"
            description: >-
              An operator has accepted that acknowledged records of page-cache topics may be lost. `strand topic describe`
              shows the partitions, and the broker's log shows the time.
        - alert: StrandlineFrequentElections
          expr: >-
            sum by (namespace, job) (increase(strandline_leader_changes_total[15m]))
            > 4 * sum by (namespace, job) (strandline_partitions_open)
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "Leaders change often"
            description: >-
              Replicas saw more than 4 leader changes on average in 15 minutes; a broker restart causes 2. Heartbeats are
              arriving late: check for CPU starvation, disk stalls and packet loss.
        - alert: StrandlineProduceSlow
          expr: >-
            histogram_quantile(0.99,
            sum by (namespace, job, le) (rate(strandline_produce_seconds_bucket[5m]))) > 0.5
          for: 10m
          labels:
            severity: warning
          annotations:
            summary: "Producing takes {{ $value | humanizeDuration }} at the 99th percentile"
            description: >-
              For 10 minutes acknowledgements took more than half a second. Compare strandline_sync_seconds (the disk)
              and strandline_commit_seconds (the other brokers) broker by broker.
        - alert: StrandlineFewFileHandles
          expr: process_open_fds / process_max_fds > 0.8 and on (job, instance) strandline_ready
          for: 5m
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} uses {{ $value | humanizePercentage }} of its file handles"
            description: >-
              At the limit, the broker rejects connections and cannot create segments. Raise the open-file limit, or lower
              open_segments_max.
        - alert: StrandlineTransactionOpen
          expr: strandline_transaction_oldest_seconds > 15 * 60
          labels:
            severity: warning
          annotations:
            summary: "{{ $labels.instance }} coordinates a transaction that has been open for over 15 minutes"
            description: >-
              Readers of committed records wait for it. `strand transaction list` shows it. Check its producer, or end it
              with `strand transaction abort`.
        - alert: StrandlineTransactionHanging
          expr: strandline_transactions_hanging > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "A transaction hangs in a partition that {{ $labels.instance }} leads"
            description: >-
              No coordinator knows it, so readers of committed records never get past it. `strand cluster health` gives
              the command that aborts it.
        # Every broker reports a failed transform.
        - alert: StrandlineTransformStopped
          expr: max by (namespace, job, transform) (strandline_transform_stopped) > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "The transform {{ $labels.transform }} has failed or is stalled"
            description: >-
              Its records wait in the source until retention deletes them. `strand transform describe` gives the cause.
        - alert: StrandlineTransformSkippedRecords
          expr: sum by (namespace, job, transform) (increase(strandline_transform_records_total{kind="skipped"}[15m])) > 0
          labels:
            severity: critical
          annotations:
            summary: "Records were deleted before the transform {{ $labels.transform }} read them"
            description: >-
              They have no outputs. Raise the source's retention, and find out why the transform was behind.
        - alert: StrandlineTransformErrors
          expr: sum by (namespace, job, transform) (increase(strandline_transform_records_total{kind="error"}[15m])) > 0
          labels:
            severity: warning
          annotations:
            summary: "Records have failed in the transform {{ $labels.transform }}"
            description: >-
              They are in its error topic, with their reasons in headers. Update the program, then run
              `strand transform retry`.
        - alert: StrandlineWorkersDying
          expr: increase(strandline_worker_deaths_total[5m]) > 0
          for: 15m
          labels:
            severity: warning
          annotations:
            summary: "Workers of {{ $labels.instance }} keep dying, cause: {{ $labels.cause }}"
            description: >-
              For `time` and `memory`, a program, schema or record exceeds worker_record_time or worker_memory. For `other`,
              look for out-of-memory kills in the kernel's log. `crash` is a bug.
        # A broker renews its own certificate when ten days are left.
        - alert: StrandlineCertificateExpires
          expr: (strandline_certificate_expiry_timestamp_seconds > 0) - time() < 7 * 24 * 3600
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "The {{ $labels.certificate }} certificate of {{ $labels.instance }} expires within a week"
            description: >-
              After that, new TLS connections fail. For `clients`, replace the files of tls_certificate and tls_key; no
              restart is needed. For `broker`, the renewal has failed: read the broker's log and check its clock.
        - alert: StrandlineKeyFilesInvalid
          expr: strandline_tls_files_invalid > 0 or strandline_jwt_keys_invalid > 0
          for: 5m
          labels:
            severity: critical
          annotations:
            summary: "{{ $labels.instance }} cannot reload a key or certificate"
            description: >-
              The previous content stays in force, but the broker would not start again with this file. Its log names the
              file and the error. Correct the Secret before any pod restarts.
        - alert: StrandlineClusterOpen
          expr: min by (namespace, job) (strandline_cluster_closed) == 0
          for: 1h
          labels:
            severity: warning
          annotations:
            summary: "The cluster in {{ or $labels.namespace $labels.job }} is open"
            description: >-
              Any client that connects can read and delete everything. `strand security report` lists what closing would
              refuse, and `strand security close` closes the cluster.
