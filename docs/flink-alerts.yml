# Alert rules for Weir's sinks on Flink, with Flink's reporter for Prometheus. Add this file to
# `rule_files`. `weir flink submit` names a job `weir-PIPELINE`, which the reporter writes with an
# underscore. If your own jobs have other names, change the pattern for `job_name`.
groups:
  - name: weir-on-flink
    rules:
      # A job that has failed for good reports no metrics at all.
      - alert: WeirFlinkJobGone
        expr: >
          max by (job_name) (max_over_time(flink_jobmanager_job_numRestarts{job_name=~"weir_.*"}[1d]))
          unless max by (job_name) (flink_jobmanager_job_numRestarts)
        for: 5m
        labels: { severity: critical }
        annotations: { summary: "The job {{ $labels.job_name }} no longer runs. Read its last exception in Flink." }
      - alert: WeirFlinkJobBlocked
        expr: max by (job_name, code) (max_over_time(flink_taskmanager_job_task_operator_weir_code_blocked[5m])) > 0
        labels: { severity: critical }
        annotations: { summary: "The job {{ $labels.job_name }} restarts because of {{ $labels.code }}, which no restart can fix." }
      - alert: WeirFlinkJobRestarts
        expr: max by (job_name) (delta(flink_jobmanager_job_numRestarts{job_name=~"weir_.*"}[10m])) >= 3
        labels: { severity: warning }
        annotations: { summary: "The job {{ $labels.job_name }} keeps restarting. Read its exceptions in Flink." }
      # Records become visible only after a checkpoint. Use at least three checkpoint intervals here.
      - alert: WeirFlinkNoCheckpoint
        expr: max by (job_name) (changes(flink_jobmanager_job_numberOfCompletedCheckpoints{job_name=~"weir_.*"}[10m])) == 0
        for: 10m
        labels: { severity: critical }
        annotations: { summary: "The job {{ $labels.job_name }} completes no checkpoint, so no record is delivered." }
      - alert: WeirFlinkTransactionIsOld
        expr: max by (job_name) (flink_taskmanager_job_task_operator_weir_oldestOpenAgeMs) > 600000
        labels: { severity: critical }
        annotations: { summary: "A transaction of the job {{ $labels.job_name }} has waited ten minutes for its commit." }
      - alert: WeirFlinkDeadLetters
        expr: sum by (job_name) (increase(flink_taskmanager_job_task_operator_numRecordsSendErrors{job_name=~"weir_.*"}[10m])) > 0
        labels: { severity: warning }
        annotations: { summary: "The job {{ $labels.job_name }} writes dead letters. Run `weir letters`." }
      - alert: WeirFlinkRecordsSetAside
        expr: sum by (job_name) (max_over_time(flink_taskmanager_job_task_operator_weir_recordsSetAside[10m])) > 0
        labels: { severity: warning }
        annotations: { summary: "The job {{ $labels.job_name }} has set records aside since its last start. Run `weir letters`." }
