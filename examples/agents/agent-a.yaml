# The agent on the host of site a: /etc/pointsman/agent.yaml there. `pointsman agent check` tests it.

cluster: acme
agent: a-1
site: a
data: /var/lib/pointsman-agent
listen: 10.1.0.10:7404      # this host's own address, for the agent of the other site
tls: {}                     # its certificate is in /etc/pointsman/tls

witnesses:                  # all of them, with every address that they have
  w-a: [10.1.0.5:7400, 198.51.100.5:7400]
  w-b: [10.2.0.5:7400, 203.0.113.5:7400]
  w-cloud: [10.9.0.5:7400, 192.0.2.77:7400]

groups:
  shop:
    addresses:              # the host has other addresses in these networks, and keeps them
      - { address: 10.50.0.10/24, interface: eth1 }
      - { address: "2001:db8:50::10/64", interface: eth1 }
    drain: { exec: [/usr/local/bin/finish-orders], timeout: 20s }
    promote: { exec: [/usr/local/bin/promote-database], timeout: 30s }
    demote: { exec: [/usr/local/bin/database-read-only], timeout: 30s }
