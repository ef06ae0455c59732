# Three datacentres with a witness and two services each, as small as it can be: for a first deployment, and to rehearse
# disasters with (docs/guides/rehearsal.md). The witnesses answer for gtm.example.com themselves, so no name server has to be moved.

cluster: acme
version: 1

witnesses:
  w-a: { site: a, peer: 10.1.0.5:7400, admin: 10.1.0.5:7401, dns: 10.1.0.5:53 }
  w-b: { site: b, peer: 10.2.0.5:7400, admin: 10.2.0.5:7401, dns: 10.2.0.5:53 }
  w-c: { site: c, peer: 10.3.0.5:7400, admin: 10.3.0.5:7401, dns: 10.3.0.5:53 }

sites: [a, b, c]

timings: { profile: fast }
probes: { interval: 500ms }

dns:
  zones:
    gtm.example.com:
      nameServers: [ns1.gtm.example.com, ns2.gtm.example.com, ns3.gtm.example.com]
      contact: hostmaster@example.com
      ttl: 3s
      records:
        ns1.gtm.example.com: { A: 10.1.0.5 }
        ns2.gtm.example.com: { A: 10.2.0.5 }
        ns3.gtm.example.com: { A: 10.3.0.5 }

groups:
  shop:
    sites:
      a:
        targets: { web: { tcp: 10.1.0.10:80 }, api: { tcp: 10.1.0.10:8080 } }
        records: { www.gtm.example.com: { A: 10.1.0.10 } }
      b:
        targets: { web: { tcp: 10.2.0.10:80 }, api: { tcp: 10.2.0.10:8080 } }
        records: { www.gtm.example.com: { A: 10.2.0.10 } }
      c:
        targets: { web: { tcp: 10.3.0.10:80 }, api: { tcp: 10.3.0.10:8080 } }
        records: { www.gtm.example.com: { A: 10.3.0.10 } }
    stability: 5s
    holdDown: 10s
    route: [{ embedded: gtm.example.com }]
    fence: none
