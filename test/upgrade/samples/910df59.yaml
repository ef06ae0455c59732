# The configuration of the cluster in 910df59.tgz, whose backup does not have the text.
cluster: e2e
version: 1
witnesses:
  w-a: { site: a, peer: 127.0.0.1:27632, admin: 127.0.0.1:28500, dns: 127.0.0.1:20461 }
  w-b: { site: b, peer: 127.0.0.1:26005, admin: 127.0.0.1:27534, dns: 127.0.0.1:27417 }
  w-c: { peer: 127.0.0.1:28056, admin: 127.0.0.1:22327, dns: 127.0.0.1:26757 }
sites: [a, b]
leaders: [w-a, w-b, w-c]
timings: { profile: fast, electionMin: 1s, electionMax: 2s, viewTimeout: 5s }
probes: { interval: 200ms, timeout: 500ms }
dns:
  zones:
    example.test: { nameServers: [ns.example.test], contact: hostmaster.example.test, ttl: 1s }
groups:
  shop:
    sites:
      a:
        targets: &a
          web: { http: "http://127.0.0.1:29029/health" }
          api: { http: "http://127.0.0.1:27809/health" }
          db: { http: "http://127.0.0.1:23232/health" }
        records: { www.example.test: { A: 192.0.2.10 } }
      b:
        targets: &b
          web: { http: "http://127.0.0.1:28102/health" }
          api: { http: "http://127.0.0.1:22652/health" }
          db: { http: "http://127.0.0.1:29353/health" }
        records: { www.example.test: { A: 198.51.100.20 } }
    stability: 300ms
    holdDown: 0s
    route: [{ embedded: example.test }]
  files:
    sites:
      a: { targets: *a, records: { files.example.test: { A: 192.0.2.10 } } }
      b: { targets: *b, records: { files.example.test: { A: 198.51.100.20 } } }
    stability: 300ms
    holdDown: 0s
    route: [{ embedded: example.test }]
