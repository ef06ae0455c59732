# What make-samples.ts adds to its cluster's configuration, so that the log uses as many features as possible.
# The witnesses run in network namespaces, in which nothing listens at these addresses.
# Calm enough for so many checks on a busy machine.
timings: { heartbeat: 500ms, electionMin: 4s, electionMax: 8s, viewTimeout: 15s, lease: 30s, renewEvery: 1s }
probes: { interval: 2s, timeout: 2s }
notify:
  script: { exec: [/bin/true] }
  tickets:
    {
      webhook: { url: "http://127.0.0.1:1/in", secretEnv: SAMPLE_SECRET },
      groups: [shop],
      events: [switch_done, data_set_aside, gate_gap],
    }
  robot:
    dingtalk: { secretEnv: SAMPLE_URL, sign: { secretEnv: SAMPLE_SECRET } }
    events: [no_leader, leader_back, not_served, served]
  lark: { feishu: { secretEnv: SAMPLE_URL }, events: [no_leader] }
  work: { wecom: { secretEnv: SAMPLE_URL }, events: [no_leader] }
  post:
    mail: { server: 127.0.0.1:1, from: a@example.test, to: b@example.test, helo: w.example.test }
    events: [no_leader]
dns:
  zones:
    example.test:
      nameServers: [ns.example.test]
      contact: hostmaster@example.test
      records:
        ns.example.test: { A: 192.0.2.53 }
        "*.static.example.test": { A: 192.0.2.80 }
groups:
  # These three move together.
  database:
    sites: &up
      a:
        {
          targets:
            { up: &pass { exec: { command: [/bin/true], expectExit: [0, 1] }, interval: 10s, timeout: 8s } },
        }
      b: { targets: { up: *pass } }
    fence: &hook { exec: [/bin/true], rehearse: [/bin/true] }
    drain: *hook
    promote: *hook
    route: [{ exec: { command: [/bin/true], rehearse: [/bin/true], concurrency: 2 } }]
    announce: [{ exec: [/bin/true], rehearse: [/bin/true], failures: true }]
  api:
    after: database
    sites:
      a: { targets: { up: *pass }, records: { "*.api.example.test": { A: 192.0.2.1, AAAA: "2001:db8::1" } } }
      b: { targets: { up: *pass }, records: { "*.api.example.test": { A: 198.51.100.1 } } }
    route: [{ embedded: example.test }]
  images: { with: api, sites: *up }
  # A switchover of these two fails, and is rolled back.
  broken:
    sites: *up
    drain: { exec: [/bin/false] }
    retry: { limit: 1 }
  partner: { with: broken, sites: *up }
  # This one is only observed, and its clients are not served.
  wiki:
    mode: observe
    client: { tcp: 127.0.0.1:1 }
    sites: *up
    route:
      [{ exec: { command: [/bin/true], values: { a: one, b: two }, read: [/bin/echo, one], readEvery: 5m } }]
  # The agents of this one never report.
  orders:
    fence: { agent: { stop: 5s } }
    failsafe: always
    powerOff: { exec: [/bin/true], rehearse: [/bin/true] }
    data: { loss: 16MB, apply: 20s }
    sites:
      a:
        {
          agents: db-a,
          targets: &cold { up: *pass, db: { tcp: 127.0.0.1:1, interval: 5s, required: primary } },
        }
      b: { agents: db-b, targets: *cold }
  # Nor do those of these two.
  ledger:
    fence: { agent: { requests: 2s } }
    data: { loss: none, strict: true, confirmCrash: false }
    sites:
      a: { agents: ledger-a, targets: *cold }
      b: { agents: ledger-b, targets: *cold }
  archive:
    mode: observe
    fence: { agent: { stop: 5s } }
    sites:
      a: { agents: archive-a, targets: { up: *pass } }
      b: { agents: archive-b, targets: { up: *pass } }
  # This one leaves.
  guest: { sites: *up }
  # This one never gets a primary.
  catalogue:
    priority: 5
    adoptRecords: true
    fence: agent
    failsafe: "off"
    budget: { switches: 5, within: 1h }
    failback: { automatic: 10m, within: Sat 02:00-05:00 Europe/Paris }
    sites:
      a:
        agents: { any: [a-1, a-2] }
        targets:
          redis:
            {
              tcp: &redis { address: 127.0.0.1:1, send: PING, expect: PONG, tls: true },
              interval: 5s,
              confirm: 300ms,
            }
          grpc: { grpc: 127.0.0.1:1, interval: 5s, weight: 5 }
          dns: { dns: { server: 127.0.0.1:1, name: example.test }, interval: 5s }
          ping: { icmp: 127.0.0.1, interval: 5s }
          errors:
            {
              prometheus:
                {
                  url: "http://127.0.0.1:1",
                  query: errors,
                  above: 0.05,
                  for: 1m,
                  user: ann,
                  secretEnv: SAMPLE_SECRET,
                },
              interval: 10s,
            }
          alert:
            {
              alertmanager: { url: "http://127.0.0.1:1", alert: DiskFailing, secretEnv: SAMPLE_SECRET },
              interval: 10s,
            }
          jobs: { heartbeat: { name: jobs-a, every: 1m } }
          writable: { tcp: 127.0.0.1:2, interval: 5s, passesAt: primary }
        records:
          { www.one.test: &a { A: 192.0.2.1 }, www.two.test: *a, www.three.test: *a, www.four.test: *a }
      b:
        agents: b-1
        targets:
          web: { any: [{ tcp: 127.0.0.1:3 }, { http: "http://127.0.0.1:4/" }], interval: 5s }
          writable: { tcp: 127.0.0.1:5, interval: 5s, passesAt: primary }
        records:
          { www.one.test: &b { A: 198.51.100.1 }, www.two.test: *b, www.three.test: *b, www.four.test: *b }
    route:
      - rfc2136: { zone: one.test, server: 127.0.0.1:1, concurrency: 2 }
      - powerdns:
          {
            zone: two.test,
            url: "https://127.0.0.1:2",
            secretEnv: SAMPLE_SECRET,
            caFile: &ca /proc/self/cwd/ca.crt,
            concurrency: 2,
          }
      - cloudflare:
          {
            zone: three.test,
            zoneId: 023e105f4ecef8ad9ca31a8372d0c353,
            url: "https://127.0.0.1:3",
            secretEnv: SAMPLE_SECRET,
            concurrency: 2,
          }
      - route53:
          {
            zone: four.test,
            hostedZoneId: Z0123456789,
            url: "https://127.0.0.1:4",
            key: { id: SAMPLEKEYID000000000, secretEnv: SAMPLE_SECRET },
            concurrency: 2,
          }
      - haproxy: { socket: 127.0.0.1:5, backend: catalogue, servers: { a: a1, b: b1 }, concurrency: 2 }
      - webhook: { url: "https://127.0.0.1:6/move", caFile: *ca, concurrency: 2 }
      - balancer: { agents: lb-1 }
    verify: { probe: { tcp: *redis } }
    announce: [{ webhook: "https://127.0.0.1:6/moved", caFile: *ca, failures: true }]
