# Checks when the alert rules for Flink fire, with `promtool test rules`. In each case, the job is
# healthy for ten minutes.
rule_files: [../../docs/flink-alerts.yml]
tests:
  - interval: 1m
    input_series:
      - series: 'flink_jobmanager_job_numRestarts{job_name="weir_orders"}'
        values: "0x10 stale"
    alert_rule_test:
      - { alertname: WeirFlinkJobGone, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkJobGone
        eval_time: 20m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: critical }
            exp_annotations: { summary: "The job weir_orders no longer runs. Read its last exception in Flink." }
  - interval: 1m
    input_series:
      - series: 'flink_taskmanager_job_task_operator_weir_code_blocked{job_name="weir_orders", code="record_rejected"}'
        values: "_x11 1 stale"
    alert_rule_test:
      - { alertname: WeirFlinkJobBlocked, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkJobBlocked
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: critical, code: record_rejected }
            exp_annotations: { summary: "The job weir_orders restarts because of record_rejected, which no restart can fix." }
  - interval: 1m
    input_series:
      - series: 'flink_jobmanager_job_numRestarts{job_name="weir_orders"}'
        values: "0x10 1+1x10"
    alert_rule_test:
      - { alertname: WeirFlinkJobRestarts, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkJobRestarts
        eval_time: 16m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: warning }
            exp_annotations: { summary: "The job weir_orders keeps restarting. Read its exceptions in Flink." }
  - interval: 1m
    input_series:
      - series: 'flink_jobmanager_job_numberOfCompletedCheckpoints{job_name="weir_orders"}'
        values: "0+6x10 60x30"
    alert_rule_test:
      - { alertname: WeirFlinkNoCheckpoint, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkNoCheckpoint
        eval_time: 35m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: critical }
            exp_annotations: { summary: "The job weir_orders completes no checkpoint, so no record is delivered." }
  - interval: 1m
    input_series:
      - series: 'flink_taskmanager_job_task_operator_weir_oldestOpenAgeMs{job_name="weir_orders"}'
        values: "5000x10 60000+60000x15"
    alert_rule_test:
      - { alertname: WeirFlinkTransactionIsOld, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkTransactionIsOld
        eval_time: 25m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: critical }
            exp_annotations: { summary: "A transaction of the job weir_orders has waited ten minutes for its commit." }
  - interval: 1m
    input_series:
      - series: 'flink_taskmanager_job_task_operator_numRecordsSendErrors{job_name="weir_orders"}'
        values: "0x10 2x10"
    alert_rule_test:
      - { alertname: WeirFlinkDeadLetters, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkDeadLetters
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: warning }
            exp_annotations: { summary: "The job weir_orders writes dead letters. Run `weir letters`." }
  - interval: 1m
    input_series:
      - series: 'flink_taskmanager_job_task_operator_weir_recordsSetAside{job_name="weir_orders"}'
        values: "0x10 2x10"
    alert_rule_test:
      - { alertname: WeirFlinkRecordsSetAside, eval_time: 9m, exp_alerts: [] }
      - alertname: WeirFlinkRecordsSetAside
        eval_time: 13m
        exp_alerts:
          - exp_labels: { job_name: weir_orders, severity: warning }
            exp_annotations: { summary: "The job weir_orders has set records aside since its last start. Run `weir letters`." }
