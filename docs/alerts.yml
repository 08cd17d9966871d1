# Alert rules for Prometheus. Add this file to `rule_files`, and name the scrape job `weir`.
groups:
  - name: weir
    rules:
      - alert: WeirDown
        expr: up{job="weir"} == 0
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "Weir on {{ $labels.instance }} does not respond." }
      # Each start resets the measures below, so a host that keeps exiting would never reach them.
      - alert: WeirHostRestarts
        expr: changes(weir_start_time_seconds[10m]) >= 3
        labels: { severity: critical }
        annotations: { summary: "Weir on {{ $labels.instance }} keeps exiting. Read the last lines of its log." }
      - alert: WeirLedgerUnreachable
        expr: weir_ledger_silent_seconds > 120
        labels: { severity: critical }
        annotations: { summary: "Weir on {{ $labels.instance }} cannot use its ledger. Check the ledger's database for an outage or a lock." }
      - alert: WeirSourceUnreachable
        expr: weir_source_silent_seconds > 300
        labels: { severity: critical }
        annotations: { summary: "The source of pipeline {{ $labels.pipeline }}, or a part of it, does not respond. Run `weir status`." }
      # This rule stays silent while one of the two rules above names the cause of the stall.
      - alert: WeirPipelineStalled
        expr: >-
          (weir_stalled_seconds > 300 unless weir_source_silent_seconds > 300)
          unless on (job, instance) weir_ledger_silent_seconds > 120
        labels: { severity: critical }
        annotations: { summary: "The next delivery of pipeline {{ $labels.pipeline }} is more than five minutes overdue. Run `weir status`." }
      - alert: WeirPipelineStopped
        expr: weir_pipeline_state{state="stopped"} == 1
        labels: { severity: critical }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} has stopped. Run `weir status`." }
      - alert: WeirTargetRefuses
        expr: weir_sink_refused_seconds > 300
        labels: { severity: critical }
        annotations: { summary: "The target of {{ $labels.pipeline }}/{{ $labels.sink }} has rejected records of a completed checkpoint for five minutes. Run `weir status`." }
      - alert: WeirExpiryNear
        expr: 3 * weir_sink_prepared_budget_seconds < weir_sink_lag_seconds
        labels: { severity: critical }
        annotations: { summary: "The target of {{ $labels.pipeline }}/{{ $labels.sink }} may soon forget a transaction whose commit is pending." }
      - alert: WeirRecordsWait
        expr: weir_sink_lag_seconds > 600
        labels: { severity: warning }
        annotations: { summary: "A commit of {{ $labels.pipeline }}/{{ $labels.sink }} has been pending for ten minutes." }
      - alert: WeirReloadRefused
        expr: weir_reload_refused == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Weir on {{ $labels.instance }} refused a reload, and keeps its old configuration. Its status page gives the reason." }
      - alert: WeirStandbyOutdated
        expr: weir_standby_outdated == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "The standby on {{ $labels.instance }} cannot take over. Give it the configuration of the active host." }
      # Kafka keeps deleting old records while a pipeline is paused.
      - alert: WeirPipelinePaused
        expr: weir_pipeline_state{state="paused"} == 1
        for: 12h
        labels: { severity: warning }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} has been paused for 12 hours. Run `weir resume` before its source deletes unread records." }
      - alert: WeirSplitBlocked
        expr: weir_source_blocked{cause!="no-topic"} == 1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} cannot read the split {{ $labels.split }}." }
      - alert: WeirRestarts
        expr: increase(weir_restarts_total[15m]) > 5
        labels: { severity: warning }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} keeps restarting." }
      - alert: WeirDeadLetters
        expr: increase(weir_dead_letters_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} has new dead letters." }
      - alert: WeirCopyMayDiffer
        expr: weir_copy_may_differ > 0
        labels: { severity: warning }
        annotations: { summary: "The copy of {{ $labels.pipeline }}/{{ $labels.sink }} may differ from its source. `weir status` says why." }
      - alert: WeirDebeziumSilent
        expr: time() - weir_source_heartbeat_timestamp_seconds > 600
        labels: { severity: critical }
        annotations: { summary: "The Debezium behind {{ $labels.pipeline }} has sent no heartbeat for ten minutes. Check its connector." }
      - alert: WeirRecordsLost
        expr: increase(weir_records_lost_total[1h]) > 0
        labels: { severity: warning }
        annotations: { summary: "Pipeline {{ $labels.pipeline }} has lost records, which its at-most-once delivery allows. The log lists them." }
