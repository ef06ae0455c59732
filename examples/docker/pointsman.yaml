# The configuration for docker-compose.yml; its addresses are those of the compose network. The witnesses answer for
# shop.demo themselves, and www.shop.demo points at the primary site.

cluster: compose
version: 3
tls: {}

witnesses:
  w-a: { site: a, peer: 10.77.0.11:7400, admin: 10.77.0.11:7401, dns: 10.77.0.11:5300 }
  w-b: { site: b, peer: 10.77.0.12:7400, admin: 10.77.0.12:7401, dns: 10.77.0.12:5300 }
  w-c: { peer: 10.77.0.13:7400, admin: 10.77.0.13:7401, dns: 10.77.0.13:5300, dashboard: 10.77.0.13:7403 }

sites: [a, b]

timings: { profile: wan }      # not `fast`: all containers share one machine, and the timers of a busy one slip

probes: { interval: 500ms }

dns:
  zones:
    shop.demo:
      nameServers: [ns1.shop.demo, ns2.shop.demo, ns3.shop.demo]
      contact: hostmaster@shop.demo
      ttl: 1s
      records:
        ns1.shop.demo: { A: 10.77.0.11 }
        ns2.shop.demo: { A: 10.77.0.12 }
        ns3.shop.demo: { A: 10.77.0.13 }

groups:
  shop:
    fence: agent
    sites:
      a:
        targets: { web: { http: "http://10.77.0.11:8080/health" } }
        records: { www.shop.demo: { A: 10.77.0.11 } }
      b:
        targets: { web: { http: "http://10.77.0.12:8080/health" } }
        records: { www.shop.demo: { A: 10.77.0.12 } }
    stability: 2s              # both are short, so that you can break the next thing soon;
    holdDown: 5s               # the defaults are 10s and 1m
    route:
      - embedded: shop.demo
