# Input for `promtool test rules`: series at one-minute steps, and the alerts that must fire at given times. The rules
# come from kubernetes/components/monitoring, without their descriptions. An alert without exp_alerts must not fire.
rule_files: [without-advice.yaml]
evaluation_interval: 1m
tests:
  - name: nothing is wrong
    interval: 1m
    input_series:
      - series: up{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x30
      - series: up{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 1x30
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 2x30
      # A second cluster, whose job has another name, and a job without brokers.
      - series: up{namespace="n", job="queue-strandline-brokers", instance="queue-0"}
        values: 1x30
      - series: strandline_brokers{namespace="n", job="queue-strandline-brokers", instance="queue-0"}
        values: 1x30
      - series: up{namespace="n", job="no-broker", instance="other"}
        values: 0x30
      # A broker that has just started knows no brokers yet.
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 0x3 2x30
      - series: strandline_ready{instance="broker-0"}
        values: 1x30
      - series: strandline_leaderless_partitions{namespace="n", job="j"}
        values: 0x30
      - series: strandline_under_replicated_partitions{namespace="n", job="j"}
        values: 0x30
      - series: strandline_data_free_bytes{instance="broker-0"}
        values: 500x30
      - series: strandline_data_size_bytes{instance="broker-0"}
        values: 1000x30
      - series: strandline_failed_syncs_total{instance="broker-0"}
        values: 0x30
      - series: strandline_damaged_segments_total{instance="broker-0"}
        values: 0x30
      # A broker was restarted: each of its partitions changed its leader twice.
      - series: strandline_leader_changes_total{namespace="n", job="j"}
        values: 0x10 100 200x20
      - series: strandline_partitions_open{namespace="n", job="j"}
        values: 100x30
    alert_rule_test:
      - {eval_time: 30m, alertname: StrandlineBrokerDown}
      - {eval_time: 30m, alertname: StrandlineBrokerNotReady}
      - {eval_time: 30m, alertname: StrandlineLeaderlessPartitions}
      - {eval_time: 30m, alertname: StrandlineUnderReplicatedPartitions}
      - {eval_time: 30m, alertname: StrandlineDiskNearlyFull}
      - {eval_time: 30m, alertname: StrandlineSyncFailed}
      - {eval_time: 30m, alertname: StrandlineDamageFound}
      - {eval_time: 20m, alertname: StrandlineFrequentElections}

  - name: a broker dies
    interval: 1m
    input_series:
      - series: up{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x5 0x30
      - series: up{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 1x35
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 2x35
      - series: strandline_ready{instance="broker-1"}
        values: 0x30
      - series: strandline_leaderless_partitions{namespace="n", job="j", instance="broker-1"}
        values: 0x5 3x30
      - series: strandline_leaderless_partitions{namespace="n", job="j", instance="broker-2"}
        values: 0x5 2x30
      - series: strandline_under_replicated_partitions{namespace="n", job="j", instance="broker-1"}
        values: 0x5 4x30
      - series: strandline_under_replicated_partitions{namespace="n", job="j", instance="broker-2"}
        values: 0x5 5x30
      - series: strandline_follower_lag_entries{namespace="n", job="j", follower="0", instance="broker-1"}
        values: 0x5 20000x30
    alert_rule_test:
      - eval_time: 7m
        alertname: StrandlineBrokerDown
      - eval_time: 9m
        alertname: StrandlineBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: strandline-brokers}
            exp_annotations: {summary: "Brokers of n that are down: 1"}
      - eval_time: 20m
        alertname: StrandlineBrokerNotReady
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-1}
            exp_annotations: {summary: Broker broker-1 is not ready}
      - eval_time: 9m
        alertname: StrandlineLeaderlessPartitions
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: j}
            exp_annotations: {summary: 3 partitions have no leader}
      - eval_time: 20m
        alertname: StrandlineUnderReplicatedPartitions
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: j}
            exp_annotations: {summary: 9 partitions have replicas that are not in sync}
      - eval_time: 20m
        alertname: StrandlineFollowerLags
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: j, follower: "0"}
            exp_annotations: {summary: Broker 0 is 20000 batches behind}

  - name: pods without an endpoint are not scraped at all, in one of two clusters
    interval: 1m
    input_series:
      - series: up{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x5 _x30
      - series: up{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 1x5 _x30
      - series: up{namespace="n", job="strandline-brokers", instance="broker-2"}
        values: 1x35
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 3x5 _x30
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-2"}
        values: 3x35
      - series: up{namespace="other", job="strandline-brokers", instance="broker-0"}
        values: 1x35
      - series: strandline_brokers{namespace="other", job="strandline-brokers", instance="broker-0"}
        values: 1x35
    alert_rule_test:
      - {eval_time: 5m, alertname: StrandlineBrokerDown}
      - eval_time: 15m
        alertname: StrandlineBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: strandline-brokers}
            exp_annotations: {summary: "Brokers of n that are down: 2"}

  - name: outside Kubernetes the job names the cluster
    interval: 1m
    input_series:
      - series: up{job="payments", instance="broker-0"}
        values: 1x70
      - series: strandline_brokers{job="payments", instance="broker-0"}
        values: 2x70
      - series: strandline_cluster_closed{job="payments", instance="broker-0"}
        values: 0x70
    alert_rule_test:
      - eval_time: 70m
        alertname: StrandlineBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, job: payments}
            exp_annotations: {summary: "Brokers of payments that are down: 1"}
      - eval_time: 70m
        alertname: StrandlineClusterOpen
        exp_alerts:
          - exp_labels: {severity: warning, job: payments}
            exp_annotations: {summary: The cluster in payments is open}

  - name: no broker lives any more
    interval: 1m
    input_series:
      - series: up{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x5 _x30
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x5 _x30
    alert_rule_test:
      - {eval_time: 5m, alertname: StrandlineBrokerDown}
      - eval_time: 20m
        alertname: StrandlineBrokerDown
        exp_alerts:
          - exp_labels: {severity: critical, namespace: n, job: strandline-brokers}
            exp_annotations: {summary: "Brokers of n that are down: 1"}

  - name: a broker was decommissioned and is gone
    interval: 1m
    input_series:
      - series: up{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 1x35
      - series: up{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 1x5 _x30
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-0"}
        values: 2x4 1x31
      - series: strandline_brokers{namespace="n", job="strandline-brokers", instance="broker-1"}
        values: 2x5 _x30
    alert_rule_test:
      - {eval_time: 15m, alertname: StrandlineBrokerDown}

  - name: a disk fills up, fails and rots
    interval: 1m
    input_series:
      - series: strandline_data_free_bytes{instance="broker-0"}
        values: 100x10 40x10
      - series: strandline_data_size_bytes{instance="broker-0"}
        values: 1000x20
      - series: strandline_failed_syncs_total{instance="broker-0"}
        values: 0x5 1x20
      - series: strandline_damaged_segments_total{instance="broker-0"}
        values: 0x5 2x20
      - series: strandline_stopped_partitions{instance="broker-0"}
        values: 0x5 2x20
      - series: strandline_replicas_in_doubt{instance="broker-0"}
        values: 0x5 2x20
      - series: strandline_accepted_losses_total{instance="broker-0"}
        values: 0x5 2x20
    alert_rule_test:
      - eval_time: 15m
        alertname: StrandlineReplicasInDoubt
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: 2 replicas on broker-0 may have forgotten records in a power cut}
      - eval_time: 8m
        alertname: StrandlineLossAccepted
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-0}
            exp_annotations: {summary: Replicas on broker-0 have started after a power cut with what was left}
      - eval_time: 9m
        alertname: StrandlineDiskNearlyFull
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-0}
            exp_annotations: {summary: The data disk of broker-0 has 10% left}
      - eval_time: 9m
        alertname: StrandlineDiskFull
      - eval_time: 15m
        alertname: StrandlineDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: The data disk of broker-0 has 4% left}
      - eval_time: 8m
        alertname: StrandlineSyncFailed
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: The disk of broker-0 failed to sync}
      - eval_time: 8m
        alertname: StrandlineDamageFound
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: Files of broker-0 are damaged}
      - eval_time: 15m
        alertname: StrandlineReplicasStopped
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: 2 replicas on broker-0 have stopped}

  - name: brokers starve
    interval: 1m
    input_series:
      - series: strandline_leader_changes_total{namespace="n", job="j"}
        values: 0+100x30
      - series: strandline_partitions_open{namespace="n", job="j"}
        values: 100x30
      - series: strandline_produce_seconds_bucket{namespace="n", job="j", le="0.5"}
        values: 0+90x30
      - series: strandline_produce_seconds_bucket{namespace="n", job="j", le="1"}
        values: 0+100x30
      - series: strandline_produce_seconds_bucket{namespace="n", job="j", le="+Inf"}
        values: 0+100x30
      - series: process_open_fds{job="strandline-brokers", instance="broker-0"}
        values: 900x30
      - series: process_max_fds{job="strandline-brokers", instance="broker-0"}
        values: 1000x30
      - series: strandline_ready{job="strandline-brokers", instance="broker-0"}
        values: 1x30
      - series: process_open_fds{job="no-broker", instance="other"}
        values: 900x30
      - series: process_max_fds{job="no-broker", instance="other"}
        values: 1000x30
    alert_rule_test:
      - eval_time: 25m
        alertname: StrandlineFrequentElections
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: j}
            exp_annotations: {summary: Leaders change often}
      - eval_time: 25m
        alertname: StrandlineProduceSlow
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: j}
            exp_annotations: {summary: Producing takes 950ms at the 99th percentile}
      - eval_time: 25m
        alertname: StrandlineFewFileHandles
        exp_alerts:
          - exp_labels: {severity: warning, job: strandline-brokers, instance: broker-0}
            exp_annotations: {summary: broker-0 uses 90% of its file handles}

  - name: keys are valid and the cluster is closed after a short opening
    interval: 1m
    input_series:
      # Ten days, when a broker renews its certificate.
      - series: strandline_certificate_expiry_timestamp_seconds{instance="broker-0", certificate="broker"}
        values: 864000x90
      # The two files of a certificate were replaced one after the other.
      - series: strandline_tls_files_invalid{instance="broker-0"}
        values: 0x68 1 0x20
      - series: strandline_jwt_keys_invalid{instance="broker-0"}
        values: 0x90
      - series: strandline_cluster_closed{namespace="n", job="j", instance="broker-0"}
        values: 1x40 0x40 1x10
    alert_rule_test:
      - {eval_time: 70m, alertname: StrandlineCertificateExpires}
      - {eval_time: 69m, alertname: StrandlineKeyFilesInvalid}
      - {eval_time: 80m, alertname: StrandlineClusterOpen}

  - name: keys are neglected and the cluster is open
    interval: 1m
    input_series:
      - series: strandline_certificate_expiry_timestamp_seconds{instance="broker-0", certificate="clients"}
        values: 86400x90
      - series: strandline_tls_files_invalid{instance="broker-0"}
        values: 1x90
      - series: strandline_jwt_keys_invalid{instance="broker-0"}
        values: 0x90
      - series: strandline_tls_files_invalid{instance="broker-1"}
        values: 0x90
      - series: strandline_jwt_keys_invalid{instance="broker-1"}
        values: 1x90
      - series: strandline_cluster_closed{namespace="n", job="j", instance="broker-0"}
        values: 0x90
      - series: strandline_cluster_closed{namespace="n", job="j", instance="broker-1"}
        values: 0x90
    alert_rule_test:
      - eval_time: 10m
        alertname: StrandlineCertificateExpires
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0, certificate: clients}
            exp_annotations: {summary: The clients certificate of broker-0 expires within a week}
      - eval_time: 10m
        alertname: StrandlineKeyFilesInvalid
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-0}
            exp_annotations: {summary: broker-0 cannot reload a key or certificate}
          - exp_labels: {severity: critical, instance: broker-1}
            exp_annotations: {summary: broker-1 cannot reload a key or certificate}
      - eval_time: 70m
        alertname: StrandlineClusterOpen
        exp_alerts:
          - exp_labels: {severity: warning, namespace: n, job: j}
            exp_annotations: {summary: The cluster in n is open}

  - name: transactions stay open
    interval: 1m
    input_series:
      - series: strandline_transaction_oldest_seconds{instance="broker-0"}
        values: 0+60x30
      - series: strandline_transactions_hanging{instance="broker-0"}
        values: 0x30
      - series: strandline_transactions_hanging{instance="broker-1"}
        values: 1x30
    alert_rule_test:
      - eval_time: 14m
        alertname: StrandlineTransactionOpen
      - eval_time: 17m
        alertname: StrandlineTransactionOpen
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-0}
            exp_annotations: {summary: broker-0 coordinates a transaction that has been open for over 15 minutes}
      - eval_time: 10m
        alertname: StrandlineTransactionHanging
        exp_alerts:
          - exp_labels: {severity: critical, instance: broker-1}
            exp_annotations: {summary: A transaction hangs in a partition that broker-1 leads}

  - name: transforms fail, and each alerts once however many brokers report it
    interval: 1m
    input_series:
      - series: strandline_transform_stopped{instance="broker-0", transform="failed"}
        values: 1x40
      - series: strandline_transform_stopped{instance="broker-1", transform="failed"}
        values: 1x40
      - series: strandline_transform_stopped{instance="broker-0", transform="failing-over"}
        values: 0x8 1 1 0x30
      - series: strandline_transform_records_total{instance="broker-0", transform="strict", kind="error"}
        values: 0x5 3x35
      - series: strandline_transform_records_total{instance="broker-1", transform="strict", kind="error"}
        values: 0x5 1x35
      - series: strandline_transform_records_total{instance="broker-0", transform="late", kind="skipped"}
        values: 0x5 100x35
      - series: strandline_transform_records_total{instance="broker-0", transform="well", kind="filtered"}
        values: 0+100x40
    alert_rule_test:
      - eval_time: 10m
        alertname: StrandlineTransformStopped
        exp_alerts:
          - exp_labels: {severity: critical, transform: failed}
            exp_annotations: {summary: The transform failed has failed or is stalled}
      - eval_time: 10m
        alertname: StrandlineTransformSkippedRecords
        exp_alerts:
          - exp_labels: {severity: critical, transform: late}
            exp_annotations: {summary: Records were deleted before the transform late read them}
      - eval_time: 10m
        alertname: StrandlineTransformErrors
        exp_alerts:
          - exp_labels: {severity: warning, transform: strict}
            exp_annotations: {summary: Records have failed in the transform strict}
      - eval_time: 30m
        alertname: StrandlineTransformErrors

  - name: workers keep dying on one broker, and die once on another
    interval: 1m
    input_series:
      - series: strandline_worker_deaths_total{instance="broker-0", cause="memory"}
        values: 0+2x30
      - series: strandline_worker_deaths_total{instance="broker-1", cause="time"}
        values: 0x17 4x13
    alert_rule_test:
      - eval_time: 20m
        alertname: StrandlineWorkersDying
        exp_alerts:
          - exp_labels: {severity: warning, instance: broker-0, cause: memory}
            exp_annotations: {summary: "Workers of broker-0 keep dying, cause: memory"}
