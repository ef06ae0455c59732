# The witnesses' configuration. Its addresses are those of the Services in a, b and c, which every cluster must reach.
cluster: shop
version: 1
tls: {}

witnesses:
  w-a: { site: a, peer: 10.1.0.5:7400, admin: 10.1.0.5:7401, dashboard: 10.1.0.5:7403, metrics: 10.1.0.5:7402, dns: 10.1.0.53 }
  w-b: { site: b, peer: 10.2.0.5:7400, admin: 10.2.0.5:7401, dashboard: 10.2.0.5:7403, metrics: 10.2.0.5:7402, dns: 10.2.0.53 }
  w-c: { peer: 10.3.0.5:7400, admin: 10.3.0.5:7401, dashboard: 10.3.0.5:7403, metrics: 10.3.0.5:7402, dns: 10.3.0.53 }

sites: [a, b]

probes: { confirm: 3s }

dns:
  zones:
    gtm.example.com:
      nameServers: [w-a.example.com, w-b.example.com, w-c.example.com]
      contact: hostmaster@example.com
      ttl: 5s

groups:
  shop:
    fence: agent
    sites:
      a:
        targets: { web: { http: "http://10.1.0.10:8081/health" } }
        records: { www.gtm.example.com: { A: 10.1.0.10 } }
      b:
        targets: { web: { http: "http://10.2.0.10:8081/health" } }
        records: { www.gtm.example.com: { A: 10.2.0.10 } }
    route:
      - embedded: gtm.example.com
