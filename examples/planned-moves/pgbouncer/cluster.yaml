# Add this to the cluster's configuration.
groups:
  shop:
    data: { loss: none }
    fence: agent
    steps:
      drain: { limit: 1 }           # clients wait during every attempt, so roll back after the first
    announce:                       # also runs at the end of a rollback
      - exec: [/etc/pointsman/hooks/pgbouncer-pause, resume]
        rehearse: [/etc/pointsman/hooks/pgbouncer-pause, rehearse]
