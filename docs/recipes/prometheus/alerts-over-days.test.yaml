# promtool test rules alerts-over-days.test.yaml
rule_files: [alerts.yaml]
evaluation_interval: 1h
tests:
  - name: a job has never succeeded, and deploys neither restart the default limit nor end the alert
    interval: 1h
    input_series:
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="old", nestjs_redis_lock_label="export", nestjs_redis_lock_outcome="failed"}'
        values: _x1 1x8 stale
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="new", nestjs_redis_lock_label="export", nestjs_redis_lock_outcome="failed"}'
        values: _x25 1x2 stale
    alert_rule_test:
      - { alertname: JobNotSucceeding, eval_time: 2h, exp_alerts: [] }
      - { alertname: JobNotSucceeding, eval_time: 27h, exp_alerts: [] }
      - alertname: JobNotSucceeding
        eval_time: 28h
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, nestjs_redis_lock_label: export }
            exp_annotations:
              { summary: The job export has not succeeded for 1d 3h 0m 0s, runbook: A job does not succeed }
      - alertname: JobNotSucceeding
        eval_time: 30h
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, nestjs_redis_lock_label: export }
            exp_annotations:
              { summary: The job export has not succeeded for 1d 5h 0m 0s, runbook: A job does not succeed }

  - name: a weekly job has a longer limit, and a removed job is forgotten after a week
    interval: 1h
    input_series:
      - series: 'nestjs_redis_lock:job_own_limit:seconds{job="shop", nestjs_redis_lock_label="weekly"}'
        values: 691200x200
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="old", nestjs_redis_lock_label="weekly", nestjs_redis_lock_outcome="succeeded"}'
        values: 1x2 stale
      - series: 'nestjs_redis_lock_job_last_success{job="shop", instance="old", nestjs_redis_lock_label="weekly"}'
        values: 0x2 stale
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="old", nestjs_redis_lock_label="export", nestjs_redis_lock_outcome="succeeded"}'
        values: 1x2 stale
      - series: 'nestjs_redis_lock_job_last_success{job="shop", instance="old", nestjs_redis_lock_label="export"}'
        values: 0x2 stale
    alert_rule_test:
      - alertname: JobNotSucceeding
        eval_time: 6d
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, nestjs_redis_lock_label: export }
            exp_annotations:
              { summary: The job export has not succeeded for 6d 0h 0m 0s, runbook: A job does not succeed }
      - { alertname: JobNotSucceeding, eval_time: 7d3h, exp_alerts: [] }
      - alertname: JobNotSucceeding
        eval_time: 8d1h
        exp_alerts:
          - exp_labels: { severity: critical, job: shop, nestjs_redis_lock_label: weekly }
            exp_annotations:
              { summary: The job weekly has not succeeded for 8d 1h 0m 0s, runbook: A job does not succeed }

  - name: two lock services have a job with the same label
    interval: 1h
    input_series:
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="a", nestjs_redis_lock_label="export", nestjs_redis_lock_outcome="succeeded"}'
        values: 1x30
      - series: 'nestjs_redis_lock_job_last_success{job="shop", instance="a", nestjs_redis_lock_label="export"}'
        values: 0+3600x30
      - series: 'nestjs_redis_lock_job_runs_total{job="shop", instance="a", nestjs_redis_lock_label="export", nestjs_redis_lock_service="stock", nestjs_redis_lock_outcome="failed"}'
        values: 1x30
    alert_rule_test:
      - alertname: JobNotSucceeding
        eval_time: 27h
        exp_alerts:
          - exp_labels:
              { severity: critical, job: shop, nestjs_redis_lock_label: export, nestjs_redis_lock_service: stock }
            exp_annotations:
              { summary: The job export has not succeeded for 1d 3h 0m 0s, runbook: A job does not succeed }
