# Checks when the shipped alert rules fire, with `promtool test rules`. In each case, the outage
# begins at minute 0. The tests in tests/tests/monitoring check that real outages give such series.
rule_files: [../../docs/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a ledger outage fires one alert, and none for the pipelines that wait for the ledger
    interval: 1m
    input_series:
      - series: 'weir_ledger_silent_seconds{job="weir", instance="a"}'
        values: 0+60x10
      - series: 'weir_stalled_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0+60x10
    promql_expr_test:
      - eval_time: 2m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 3m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirLedgerUnreachable", severity="critical"}', value: 1 }
      - eval_time: 10m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirLedgerUnreachable", severity="critical"}', value: 1 }

  - name: a Debezium without heartbeats fires after ten minutes
    interval: 1m
    input_series:
      - series: 'weir_source_heartbeat_timestamp_seconds{job="weir", instance="a", pipeline="dead"}'
        values: 1x12
      - series: 'weir_source_heartbeat_timestamp_seconds{job="weir", instance="a", pipeline="alive"}'
        values: 1+60x12
    promql_expr_test:
      - eval_time: 9m
        expr: count by (alertname, pipeline) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 11m
        expr: count by (alertname, pipeline) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirDebeziumSilent", pipeline="dead"}', value: 1 }

  - name: a stall fires after five minutes, whatever the ledger of another host does, and ends with a delivery
    interval: 1m
    input_series:
      - series: 'weir_ledger_silent_seconds{job="weir", instance="a"}'
        values: 0x10
      - series: 'weir_ledger_silent_seconds{job="weir", instance="b"}'
        values: 0x6 600 0x3
      - series: 'weir_source_silent_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0x10
      - series: 'weir_stalled_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0+60x8 0 0
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirPipelineStalled", severity="critical"}', value: 1 }
      - eval_time: 7m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirPipelineStalled", severity="critical"}', value: 1 }
          - { labels: '{alertname="WeirLedgerUnreachable", severity="critical"}', value: 1 }
      - eval_time: 9m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []

  - name: a silent source fires one alert after five minutes
    interval: 1m
    input_series:
      - series: 'weir_source_silent_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0+60x10
      - series: 'weir_stalled_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0+60x10
    promql_expr_test:
      - eval_time: 5m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirSourceUnreachable", severity="critical"}', value: 1 }

  - name: a host that does not respond fires after five minutes
    interval: 1m
    input_series:
      - series: 'up{job="weir", instance="a"}'
        values: 0x10
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 5m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirDown", severity="critical"}', value: 1 }

  - name: a host that exits every two minutes fires, but one restart does not
    interval: 1m
    input_series:
      - series: 'weir_start_time_seconds{job="weir", instance="a"}'
        values: 0 0 120 120 240 240 360
    promql_expr_test:
      - eval_time: 3m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 6m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirHostRestarts", severity="critical"}', value: 1 }

  - name: a refused reload warns after five minutes, until a reload succeeds
    interval: 1m
    input_series:
      - series: 'weir_reload_refused{job="weir", instance="a"}'
        values: 1x8 0
    promql_expr_test:
      - eval_time: 4m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 8m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirReloadRefused", severity="warning"}', value: 1 }
      - eval_time: 9m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []

  - name: a pause warns only after 12 hours
    interval: 1m
    input_series:
      - series: 'weir_pipeline_state{job="weir", instance="a", pipeline="p", state="paused"}'
        values: 1x730
    promql_expr_test:
      - eval_time: 11h
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
      - eval_time: 12h
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirPipelinePaused", severity="warning"}', value: 1 }

  - name: a standby that cannot take over warns after five minutes
    interval: 1m
    input_series:
      - series: 'weir_standby_outdated{job="weir", instance="b"}'
        values: 1x8
    promql_expr_test:
      - eval_time: 6m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples:
          - { labels: '{alertname="WeirStandbyOutdated", severity="warning"}', value: 1 }

  - name: a large lag alone fires nothing
    interval: 1m
    input_series:
      - series: 'weir_source_lag_records{job="weir", instance="a", pipeline="p"}'
        values: 900000000-1000x90
      - series: 'weir_stalled_seconds{job="weir", instance="a", pipeline="p"}'
        values: 0x90
    promql_expr_test:
      - eval_time: 90m
        expr: count by (alertname, severity) (ALERTS{alertstate="firing"})
        exp_samples: []
