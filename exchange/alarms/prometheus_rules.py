"""The Prometheus alert rules of a venue, as the text of a rule file."""

from __future__ import annotations

_RULES = """\
# Scrape each cluster as one job whose name starts with "lockstep".
groups:
  - name: lockstep
    rules:
      - alert: LockstepNoLeader
        expr: max by (job) (exchange_takes_commands) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: No node accepts orders
          runbook: docs/venue/monitoring.md#lockstepnoleader
      - alert: LockstepProcessDown
        expr: up{job=~"lockstep.*"} == 0
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: A node or service process does not answer
          runbook: docs/venue/monitoring.md#lockstepprocessdown
      - alert: LockstepSingleCopy
        expr: exchange_in_sync_copies < 2
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: Only one copy of the log is in sync
          runbook: docs/venue/monitoring.md#lockstepsinglecopy
      - alert: LockstepReplicationLag
        expr: exchange_follower_lag_seconds > 0.1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: A follower lags by more than 100 ms
          runbook: docs/venue/monitoring.md#lockstepreplicationlag
      - alert: LockstepDigestMismatch
        expr: max_over_time(exchange_alarm{alarm=~"STATE_DIFFERS_.*"}[15m]) == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: A follower computed a different state
          runbook: docs/venue/monitoring.md#lockstepdigestmismatch
      - alert: LockstepFeedGap
        expr: lockstep_service_alarm{alarm=~"gap|multicast"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: A feed lost events or cannot send
          runbook: docs/venue/monitoring.md#lockstepfeedgap
      - alert: LockstepServiceAbsent
        expr: exchange_service_absent == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: No process runs an expected service
          runbook: docs/venue/monitoring.md#lockstepserviceabsent
      - alert: LockstepServiceLag
        expr: lockstep_service_lag_events > 100000
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: A service is more than 100,000 events behind
          runbook: docs/venue/monitoring.md#lockstepservicelag
      - alert: LockstepCapacity
        expr: exchange_alarm{alarm=~"tables|memory|disk|retention"} == 1 or \
lockstep_service_alarm{alarm="disk"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: Memory, disk or a table is nearly full
          runbook: docs/venue/monitoring.md#lockstepcapacity
      - alert: LockstepDiskFilling
        expr: exchange_disk_days_left < 14 or lockstep_service_disk_days_left < 14
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: A disk will be full within two weeks
          runbook: docs/venue/monitoring.md#lockstepdiskfilling
      - alert: LockstepStorageRepaired
        expr: increase(exchange_storage_repaired_total[1h]) > 0
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: A node repaired damaged data in the last hour
          runbook: docs/venue/monitoring.md#lockstepstoragerepaired
      - alert: LockstepBackupAge
        expr: exchange_backup_age_seconds > 26 * 3600
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: There is no complete backup from the last 26 hours
          runbook: docs/venue/monitoring.md#lockstepbackupage
      - alert: LockstepDatabaseWentBack
        expr: lockstep_service_alarm{alarm="went back"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: A service's database has lost commits
          runbook: docs/venue/monitoring.md#lockstepdatabasewentback
      - alert: LockstepUnreachable
        expr: lockstep_service_alarm{alarm=~"failover|unreachable"} == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: A service cannot be called, or would not survive a failover
          runbook: docs/venue/monitoring.md#lockstepunreachable
      - alert: LockstepCertificateExpiry
        expr: exchange_alarm{alarm=~".*certificates?"} == 1 or \
lockstep_service_alarm{alarm="certificate"} == 1
        for: 0s
        labels: {severity: warning}
        annotations:
          summary: A certificate expires within a month or is unusable
          runbook: docs/venue/monitoring.md#lockstepcertificateexpiry
      - alert: LockstepClockError
        expr: exchange_alarm{alarm=~"clock.*"} == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: A clock is unsynchronised, inaccurate or was stepped
          runbook: docs/venue/monitoring.md#lockstepclockerror
      - alert: LockstepPerpetuals
        expr: exchange_alarm{alarm=~"perpetual-index|insurance-fund"} == 1
        for: 0s
        labels: {severity: critical}
        annotations:
          summary: A perpetual has no index price or no insurance fund
          runbook: docs/venue/monitoring.md#lockstepperpetuals
      - alert: LockstepUnhealthy
        expr: exchange_alarms > 0 or lockstep_service_healthy == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: An alarm has been raised for five minutes
          runbook: docs/venue/monitoring.md#lockstepunhealthy
"""


def rules_yaml() -> str:
    """The rule file for Prometheus' `rule_files`."""
    return _RULES
