# The agent on the host of site b. Here the address is reached by a host route, which BIRD announces while the site is
# primary, because the site shares no network segment with site a. The service's ports answer only during that time.

cluster: acme
agent: b-1
site: b
listen: 10.2.0.10:7404
tls: {}

witnesses:
  w-a: [10.1.0.5:7400, 198.51.100.5:7400]
  w-b: [10.2.0.5:7400, 203.0.113.5:7400]
  w-cloud: [10.9.0.5:7400, 192.0.2.77:7400]

groups:
  shop:
    addresses: { address: 10.50.0.10/32, interface: lo }
    ports:
      tcp: [80, 443, 8000-8099]
      allow: [10.1.0.0/16, 10.2.0.0/16, 10.9.0.5]               # witnesses that probe, and the other site's replication
      refuse: reset
    routes:
      - bird: { protocol: vip_shop }
    drain: { exec: [/usr/local/bin/finish-orders], timeout: 20s }
    promote: { exec: [/usr/local/bin/promote-database], timeout: 30s }
    demote: { exec: [/usr/local/bin/database-read-only], timeout: 30s }
