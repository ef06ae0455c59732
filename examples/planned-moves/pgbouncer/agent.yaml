# Add this to the agent's file on each host of the database.
groups:
  shop:
    addresses: { address: 10.50.0.10/24, interface: eth1 }
    # Only an agent's hook ends before the database stops; a witness's `drain` hook would race the shutdown.
    drain:
      exec: [/etc/pointsman/hooks/pgbouncer-pause, pause]
      rehearse: [/etc/pointsman/hooks/pgbouncer-pause, rehearse]
      timeout: 30s
