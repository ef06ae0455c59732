# Alerts on Pointsman for Prometheus; the annotation `action` says what to do.
# They expect the witnesses in a job called pointsman; docs/operate/monitoring.md has one.

groups:
  - name: pointsman
    rules:
      - alert: PointsmanNoLeader
        expr: (sum(pointsman_raft_role{role="leader"}) or vector(0)) < 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: No witness leads, so nothing fails over
          action: pointsman status at each witness; do a majority of them live and reach each other?

      - alert: PointsmanNotServed
        expr: max by (group) (pointsman_group_clients{state="not_served"}) == 1 unless max by (group) (pointsman_group_clients{state="served"}) == 1
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: Clients of group {{ $labels.group }} are not served
          action: pointsman status {{ $labels.group }}

      - alert: PointsmanGroupNeedsAttention
        expr: max by (group) (pointsman_group_needs_attention) == 1
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Something is wrong with group {{ $labels.group }} and nothing is done about it
          action: pointsman explain {{ $labels.group }}

      - alert: PointsmanNoPrimary
        expr: sum by (group) (max by (group, site) (pointsman_group_primary)) < 1 unless max by (group) (pointsman_group_observing) == 1
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: No site holds the ticket of group {{ $labels.group }}
          action: pointsman status, then pointsman history {{ $labels.group }}

      - alert: PointsmanGateGaps
        expr: max by (group) (pointsman_group_gate_gaps_total) > max by (group) (pointsman_group_gate_gaps_total offset 15m)
        labels: { severity: warning }
        annotations:
          summary: Clients of group {{ $labels.group }} were shut out without a switch
          action: pointsman history {{ $labels.group }}

      - alert: PointsmanNotReady
        expr: max by (group, code) (pointsman_group_not_ready_info) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.group }} would not fail over ({{ $labels.code }})
          action: pointsman explain {{ $labels.group }}

      - alert: PointsmanPreflightWarning
        expr: max by (group) (pointsman_group_preflight_warnings) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: A failover of group {{ $labels.group }} would have to work around a fault
          action: pointsman explain {{ $labels.group }}

      - alert: PointsmanFailsafeInUse
        expr: max by (group) (pointsman_group_failsafe{state="in_use"}) == 1
        for: 30s
        labels: { severity: critical }
        annotations:
          summary: The primary of group {{ $labels.group }} reaches no leader, and serves on the failsafe
          action: pointsman status; restore the leader before you stop or restart any agent

      - alert: PointsmanFailsafeUnavailable
        expr: max by (group, state) (pointsman_group_failsafe{state=~"unavailable|waiting"}) == 1
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: Group {{ $labels.group }} would not be served without a leader (failsafe {{ $labels.state }})
          action: pointsman status {{ $labels.group }}

      - alert: PointsmanWitnessDown
        expr: up{job="pointsman"} == 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Witness {{ $labels.instance }} does not answer
          action: start it, or pointsman members replace

      - alert: PointsmanWitnessTakesNoPart
        expr: pointsman_raft_has_voice == 0 or pointsman_raft_recovering == 1 or pointsman_disk_stalled_seconds > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: Witness {{ $labels.instance }} lives and cannot vote or write
          action: curl http://{{ $labels.instance }}/readyz

      - alert: PointsmanPeerNotWell
        expr: max by (peer, condition) (pointsman_peer_condition{condition!="well"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: The leader finds witness {{ $labels.peer }} {{ $labels.condition }}
          action: slow is its disk, silent is the line to it or the machine

      - alert: PointsmanCertificateExpires
        expr: max by (identity) (pointsman_certificate_warning_timestamp_seconds) < time()
        for: 10m
        labels: { severity: warning }
        annotations:
          summary: The certificate of {{ $labels.identity }} expires soon
          action: pointsman tls check

      - alert: PointsmanNotifyFailing
        expr: max by (receiver) (pointsman_notify_failing) == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Notifications do not reach {{ $labels.receiver }}
          action: pointsman notify test --every-witness

      - alert: PointsmanTlsFiles
        expr: pointsman_tls_files_problem == 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: Something is wrong with the key or certificate files of {{ $labels.instance }}
          action: pointsman tls check
