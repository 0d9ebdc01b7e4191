# Alerts for Prometheus. Each summary explains its alert, and each runbook names the entry in the
# gateway's manual that says what to do. Scrape the gateways of a deployment as the
# job kafka-gateway, and any separate `migrate run --admin-listen` as kafka-gateway-replica.
# Deployments that share a Prometheus must differ in the label namespace or service.
groups:
  - name: kafka-gateway
    rules:
      - alert: KafkaGatewayDown
        expr: up{job="kafka-gateway"} == 0 or absent(up{job="kafka-gateway"})
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway does not respond to scrapes. Check its process and its log."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaydown
      - alert: KafkaGatewayNoneActive
        expr: max by (job, namespace, service) (min without (component) (kafka_gateway_ready)) == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "No gateway serves clients. /readyz gives the reason."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaynoneactive
      - alert: KafkaGatewayNotReady
        expr: >-
          kafka_gateway_ready == 0
          unless ignoring (component, role) (kafka_gateway_role{role="standby"} == 1 unless ignoring (role) kafka_gateway_scale_out_controller)
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway is no standby, and its {{ $labels.component }} is not ready. /readyz gives the reason."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaynotready
      - alert: KafkaGatewayRelayFailing
        expr: max without (listener) (kafka_gateway_relay_failing) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "A standby cannot reach the active gateway, and refuses the connections that it should relay."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayrelayfailing
      # KafkaGatewayDown covers a gateway that is down, whose partitions the others serve. A saturated volume, an unmet size limit and Iggy's nodes have their own alerts too.
      - alert: KafkaGatewayProblem
        expr: kafka_gateway_problems{kind!~"gateway_down|volume_saturated|size_limit_unmet|disk_not_freed|storage_node_down|replicas_behind"} > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot produce, fetch or commit ({{ $labels.kind }}). cluster health names the partitions and the remedy."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayproblem
      - alert: KafkaGatewayIggyDown
        expr: kafka_gateway_iggy_up == 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway cannot reach Iggy. It reconnects by itself."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayiggydown
      - alert: KafkaGatewayIggyNodeDown
        expr: kafka_gateway_iggy_cluster_node_up == 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The gateway cannot reach Iggy's node {{ $labels.node }} at {{ $labels.address }}. Restart no other node."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayiggynodedown
      - alert: KafkaGatewayIggyReplicasBehind
        expr: kafka_gateway_problems{kind="replicas_behind"} > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "An Iggy node responds, but its replicas are behind. cluster health names it. Restart no other node."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayiggyreplicasbehind
      - alert: KafkaGatewayIggySlow
        expr: kafka_gateway_iggy_slow_write_seconds > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "A write to Iggy takes {{ $value | humanizeDuration }}. Check Iggy's disk."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayiggyslow
      - alert: KafkaGatewayNoController
        expr: sum by (job, namespace, service) (kafka_gateway_scale_out_controller) != 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateways do not have exactly one controller."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaynocontroller
      - alert: KafkaGatewayExcluded
        expr: kafka_gateway_scale_out_excluded == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The gateway cannot join the controller, and serves no clients. /readyz names the controller."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayexcluded
      - alert: KafkaGatewayLeaderlessPartitions
        expr: kafka_gateway_scale_out_leaderless_partitions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value }} partitions have no leader."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayleaderlesspartitions
      - alert: KafkaGatewayVolumeNeedsMount
        expr: kafka_gateway_log_dir_needs_mount == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The file system of storage.dir has shut down or is read-only. It needs a new mount; on Kubernetes, delete the pod."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayvolumeneedsmount
      - alert: KafkaGatewayVolumeSaturated
        expr: kafka_gateway_problems{kind="volume_saturated"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The volume of storage.dir is at its limit, so producers wait."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayvolumesaturated
      - alert: KafkaGatewaySizeLimitUnmet
        expr: kafka_gateway_size_limit_unmet == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The store cannot keep storage.size_limit, so its disk may fill up. The log says why."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysizelimitunmet
      - alert: KafkaGatewayDiskFull
        expr: kafka_gateway_log_dir_usable_bytes / kafka_gateway_log_dir_bytes < 0.1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Only {{ $value | humanizePercentage }} of the disk is free."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaydiskfull
      - alert: KafkaGatewayBackendFailing
        expr: sum without (cause, operation) (rate(kafka_gateway_backend_operation_errors_total{cause=~"unavailable|outcome_unknown|storage|other"}[2m])) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Storage operations keep failing. The log has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaybackendfailing
      - alert: KafkaGatewayRecordsLost
        expr: kafka_gateway_iggy_refused_partitions > 0
        labels: {severity: critical}
        annotations:
          summary: "Iggy has lost records of {{ $value }} partitions. Restore a backup, or run topics accept-loss."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayrecordslost
      - alert: KafkaGatewayRecordsUnreadable
        expr: increase(kafka_gateway_iggy_failed_reads_total[10m]) > 0 or increase(kafka_gateway_iggy_unreadable_messages_total[10m]) > 0
        labels: {severity: critical}
        annotations:
          summary: "Iggy cannot read stored records. Its log has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayrecordsunreadable
      - alert: KafkaGatewaySegmentsOverrun
        expr: kafka_gateway_iggy_overrun_partitions > 0
        labels: {severity: critical}
        annotations:
          summary: "Iggy has deleted segments of {{ $labels.topic }} that were still needed. Restore a backup, or produce the records again."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysegmentsoverrun
      - alert: KafkaGatewayCompactionBehind
        expr: kafka_gateway_iggy_compaction_behind_seconds > 1800
        labels: {severity: warning}
        annotations:
          summary: "The compaction of {{ $labels.topic }} is stopped or behind, so it grows and erases nothing. doctor has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaycompactionbehind
      - alert: KafkaGatewayKeysEvicted
        expr: increase(kafka_gateway_iggy_evicted_keys_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "retention.bytes removes live keys of {{ $labels.topic }}. Raise the limit, or set iggy.rewrite if no native client needs its old keys."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaykeysevicted
      - alert: KafkaGatewayReplicaLagging
        expr: max without (topic) (kafka_gateway_migrate_lag_seconds) > 60 or kafka_gateway_migrate_commit_lag_seconds > 60
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The replica is more than a minute behind its source. If the source is lost, run migrate promote."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicalagging
      - alert: KafkaGatewayReplicaFailing
        expr: kafka_gateway_migrate_errors > 0 or up{job="kafka-gateway-replica"} == 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "Replication has stopped, or cannot copy something. Its log, and doctor or the /readyz of a separate run, give the reason."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicafailing
      - alert: KafkaGatewayReplicaIdle
        expr: group by (job, namespace, service) (kafka_gateway_replica_state) unless group by (job, namespace, service) (kafka_gateway_replica_state{state!="standby"})
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "No gateway follows replica.source. Give the active gateway or the controller that setting too."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicaidle
      - alert: KafkaGatewayReplicaAbsent
        expr: min by (job, namespace, service) (kafka_gateway_replica_absent_seconds) > 300
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "No replica follows this primary, although it has authorization.credential_readers. Start its replica, or set one up."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicaabsent
      - alert: KafkaGatewayOldPrimaryDiverged
        expr: kafka_gateway_replica_diverged_topics > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "The old primary is running, and has records that the promoted gateway lacks. Keep clients away from it, and run migrate save."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayoldprimarydiverged
      - alert: KafkaGatewayReplicaStale
        expr: kafka_gateway_migrate_stale_topics > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: "The replica lacks records of its source, or keeps keys that the source has deleted. Delete the topics that migrate status calls stale on the replica, so that they are copied again."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicastale
      - alert: KafkaGatewayReplicaUnknown
        expr: kafka_gateway_migrate_unknown_topics + kafka_gateway_migrate_unknown_groups > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The replica cannot tell whether some topics or groups are copied. Its log, and doctor or the /readyz of a separate run, name them and the reason."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicaunknown
      - alert: KafkaGatewayReplicaTopicVanished
        expr: kafka_gateway_migrate_vanished_topics > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The source has deleted a topic that the replica keeps. If that was intended, run migrate discard."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicatopicvanished
      - alert: KafkaGatewayReplicaDiffers
        expr: kafka_gateway_migrate_differences > kafka_gateway_migrate_vanished_topics
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The replica's topics, commits, ACLs, quotas, users or configs differ from its source's. Its log names them, and what to do."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicadiffers
      - alert: KafkaGatewayReplicaSkipsGroups
        expr: kafka_gateway_migrate_skipped_groups > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: "The commits of some groups are not copied, usually because they have consumed from the replica. The replica's log names them."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayreplicaskipsgroups
      - alert: KafkaGatewayRequestsSlow
        expr: histogram_quantile(0.99, rate(kafka_gateway_request_processing_seconds_bucket{api=~"Produce|Fetch|OffsetCommit"}[5m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "One in a hundred {{ $labels.api }} requests takes over half a second. Check the disk and the CPU."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayrequestsslow
      - alert: KafkaGatewayMemoryExhausted
        expr: rate(kafka_gateway_memory_budget_refusals_total[5m]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Connections are closed because memory_budget is exhausted."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaymemoryexhausted
      - alert: KafkaGatewayConnectionsRejected
        expr: rate(kafka_gateway_connections_refused_total[2m]) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "New connections are rejected because of a limit ({{ $labels.reason }})."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayconnectionsrejected
      - alert: KafkaGatewayFileDescriptorsLow
        expr: process_open_fds{job="kafka-gateway"} / process_max_fds > 0.8
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The gateway is running out of file descriptors."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayfiledescriptorslow
      - alert: KafkaGatewayAuthenticationUnavailable
        expr: rate(kafka_gateway_logins_total{result="unavailable"}[5m]) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Credentials for {{ $labels.mechanism }} cannot be checked."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayauthenticationunavailable
      - alert: KafkaGatewayUsersFileReloadFailing
        expr: kafka_gateway_users_file_reload_failing == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The changed users file cannot be loaded, so the old passwords stay valid. The log has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayusersfilereloadfailing
      - alert: KafkaGatewayJWKSReloadFailing
        expr: kafka_gateway_jwks_reload_failing == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The OAUTHBEARER key set cannot be loaded, so removed signing keys stay valid. The log has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayjwksreloadfailing
      - alert: KafkaGatewayCertificateExpiring
        expr: kafka_gateway_tls_certificate_expires_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "The certificate {{ $labels.certificate }} expires within a week."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaycertificateexpiring
      - alert: KafkaGatewayClientCAExpiring
        expr: kafka_gateway_tls_client_ca_expires_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "A CA in {{ $labels.client_ca }} expires within a week. Clients with its certificates are rejected then."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayclientcaexpiring
      - alert: KafkaGatewayCredentialExpiring
        expr: kafka_gateway_credential_expires_timestamp_seconds - time() < 7 * 86400
        labels: {severity: warning}
        annotations:
          summary: "For {{ $labels.key }}, {{ $labels.name }} expires within a week. See docs/tasks/certificates.md."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaycredentialexpiring
      - alert: KafkaGatewayCredentialUnchecked
        expr: kafka_gateway_credential_check_failing == 1
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "The certificates or tokens for {{ $labels.key }} are rejected or cannot be checked. The log has the cause."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaycredentialunchecked
      - alert: KafkaGatewayHandlerPanicked
        expr: increase(kafka_gateway_handler_panics_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A request handler has panicked. Report the stack trace in the log."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayhandlerpanicked
      - alert: KafkaGatewayConsumerLagging
        expr: sum without (partition) (kafka_gateway_consumer_lag_records) > 100000
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The group {{ $labels.group }} is {{ $value | humanize }} records behind in {{ $labels.topic }}."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayconsumerlagging
      # Only a topic that a member subscribes to counts, so retired groups and dropped topics do not. A group that catches up does
      # not count either: its lag in the last five minutes is below that of a quarter of an hour before. The ranges bridge a failover.
      - alert: KafkaGatewayConsumerLate
        expr: |-
          max by (job, namespace, service, group, topic) (last_over_time(kafka_gateway_consumer_lag_seconds[5m])) > 3600
          and max by (job, namespace, service, group, topic) (last_over_time(kafka_gateway_consumer_subscribed[5m]))
          unless
            sum without (partition) (max by (job, namespace, service, group, topic, partition) (max_over_time(kafka_gateway_consumer_lag_records[5m])))
            <
            sum without (partition) (min by (job, namespace, service, group, topic, partition) (min_over_time(kafka_gateway_consumer_lag_records[5m] offset 15m)))
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "A record in {{ $labels.topic }} has waited {{ $value | humanizeDuration }} for the group {{ $labels.group }}, which is not catching up."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayconsumerlate
      # Only growth counts, because a healthy consumer that starts at the end has no commit until a record arrives.
      - alert: KafkaGatewayConsumerNotCommitting
        expr: |-
          sum without (partition) (kafka_gateway_consumer_uncommitted_lag_records - min_over_time(kafka_gateway_consumer_uncommitted_lag_records[1h])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Records arrive in partitions of {{ $labels.topic }} that the group {{ $labels.group }} holds, but has never committed in."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayconsumernotcommitting
      - alert: KafkaGatewayLagIncomplete
        expr: kafka_gateway_consumer_lag_omitted_groups > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "The lag of {{ $value }} groups is omitted. Delete unused groups, or raise metrics.lag_series_max."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaylagincomplete
      - alert: KafkaGatewayLimitNearlyReached
        expr: kafka_gateway_limit_used_ratio >= 0.75
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the limit {{ $labels.limit }} is used, which all clients share. Delete leftover groups, share groups or schemas."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaylimitnearlyreached
      - alert: KafkaGatewayShareRecordsDropped
        expr: increase(kafka_gateway_share_delivery_limit_records_total{outcome="dropped"}[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "A share group has lost unfinished or failed jobs to retention or a deletion. The log names the group."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysharerecordsdropped
      - alert: KafkaGatewayShareLettersOpen
        expr: kafka_gateway_share_open_dead_letters > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Share groups have {{ $value }} open dead letters. Fix the cause, and then run groups retry or groups drop."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysharelettersopen
      - alert: KafkaGatewaySharePartitionStopped
        expr: kafka_gateway_share_stopped_partitions > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "A share group keeps so many failed jobs that a partition delivers no new ones. The console's overview names it."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysharepartitionstopped
      # A job that keeps failing gets its dead letter after 16 minutes, so it does not raise this alert.
      - alert: KafkaGatewayShareRecordsKept
        expr: kafka_gateway_share_kept_records > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Share groups keep {{ $value }} failed records, which wait for a later delivery or for their dead letters. groups failed lists them."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaysharerecordskept
      - alert: KafkaGatewayRebalanceStuck
        expr: kafka_gateway_groups{state="PreparingRebalance"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Groups have been rebalancing for ten minutes."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayrebalancestuck
      - alert: KafkaGatewayTransactionStuck
        expr: kafka_gateway_transaction_oldest_age_seconds > 960
        labels: {severity: warning}
        annotations:
          summary: "A transaction is older than the default transactions.max_timeout, and blocks read_committed consumers."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaytransactionstuck
      - alert: KafkaGatewayTransactionalIDsExpireEarly
        expr: increase(kafka_gateway_transactional_ids_expired_early_total[1h]) > 0
        labels: {severity: warning}
        annotations:
          summary: "Idle transactional IDs expire early, because transactions.max_ids is reached. Make applications reuse their IDs, or restore any stopped Flink jobs and then raise the limit."
          runbook: docs/troubleshooting/alerts.md#kafkagatewaytransactionalidsexpireearly
      - alert: KafkaGatewayAbortedTransactionsHigh
        expr: kafka_gateway_iggy_aborted_transactions > 800000
        labels: {severity: warning}
        annotations:
          summary: "New transactions are rejected at 1,000,000 aborted ones. Lower the retention of their topics."
          runbook: docs/troubleshooting/alerts.md#kafkagatewayabortedtransactionshigh
