# Every kind of check, route and notifier: once with its defaults, and once with all its keys.
cluster: golden
version: 1
witnesses:
  w-a: { site: a, peer: 192.0.2.1:7400, admin: 192.0.2.1:7401, dns: 192.0.2.1:53 }
  w-b: { site: b, peer: 192.0.2.2:7400, admin: 192.0.2.2:7401 }
  w-c: { peer: 192.0.2.3:7400, admin: 192.0.2.3:7401 }
tls: off
sites: [a, b]
dns:
  zones:
    embedded.test: { nameServers: ns.example.test, contact: hostmaster@example.test }
groups:
  short:
    fence: none
    sites:
      a:
        targets:
          http: { http: "http://192.0.2.10/health" }
          tcp: { tcp: "192.0.2.10:80" }
          exec: { exec: [/usr/lib/nagios/plugins/check_ping, 192.0.2.10] }
          grpc: { grpc: "192.0.2.10:9000" }
          dns: { dns: { server: 192.0.2.10, name: example.test } }
          icmp: { icmp: 192.0.2.10, interval: 500ms }
          prometheus: { prometheus: { url: "http://192.0.2.9:9090", query: errors, above: 1 } }
          alertmanager: { alertmanager: { url: "http://192.0.2.9:9093", alert: Down } }
          heartbeat: { heartbeat: { name: job, every: 1m } }
          any: { any: [{ tcp: "192.0.2.11:80" }, { icmp: 192.0.2.11 }] }
          all: { all: [{ http: "http://192.0.2.12/" }, { exec: [/bin/true] }] }
        records:
          s_1.rfc2136.test: { A: 192.0.2.10 }
          s.embedded.test: { A: 192.0.2.10 }
          s.powerdns.test: { A: 192.0.2.10 }
          s.cloudflare.test: { A: 192.0.2.10 }
          s.route53.test: { A: 192.0.2.10 }
      b:
        targets:
          tcp: { tcp: "[2001:db8::20]:80" }
        records:
          s_1.rfc2136.test: { A: 192.0.2.20 }
          s.embedded.test: { A: 192.0.2.20 }
          s.powerdns.test: { A: 192.0.2.20 }
          s.cloudflare.test: { A: 192.0.2.20 }
          s.route53.test: { A: 192.0.2.20 }
    verify: { probe: { tcp: "s.embedded.test:80" } }
    route:
      - rfc2136: { zone: rfc2136.test, server: 192.0.2.53 }
      - embedded: embedded.test
      - haproxy: { socket: /run/haproxy.sock, backend: short, servers: { a: a1, b: b1 }, drain: 5s }
      - balancer: { agents: edge }
      - powerdns: { zone: powerdns.test, url: "http://192.0.2.53:8081/", secretEnv: KEY }
      - cloudflare: { zone: cloudflare.test, zoneId: abc, secretEnv: TOKEN }
      - route53: { zone: route53.test, hostedZoneId: Z1 }
      - webhook: "https://api.example.test/move"
      - exec: [/bin/move]
  long:
    sites:
      a:
        targets:
          http:
            http:
              url: "https://192.0.2.10/health"
              method: POST
              headers: { Host: example.test }
              expectStatus: [200, 300-399]
              expectBody: { json: status.db, equals: ok }
              tls: { verify: false, caFile: /etc/ca.pem, serverName: example.test }
          contains: { http: { url: "http://192.0.2.10/a", expectBody: { contains: ok } } }
          matches: { http: { url: "http://192.0.2.10/b", expectBody: { matches: "^ok" } } }
          tcp: { tcp: { address: "192.0.2.10:6379", send: PING, expect: PONG, tls: true } }
          exec: { exec: { command: [/bin/check, a], expectExit: [0, 1] } }
          grpc:
            { grpc: { address: "192.0.2.10:9000", service: shop.v1.Orders, tls: { caFile: /etc/ca.pem } } }
          dns: { dns: { server: "192.0.2.10:5353", name: example.test, type: AAAA, expect: "2001:db8::1" } }
          prometheus:
            prometheus:
              {
                url: "https://192.0.2.9",
                headers: { X-Org: a },
                tls: { verify: true },
                secretFile: /etc/prometheus.token,
                query: rate,
                above: 2,
                below: 1,
                for: 1m,
              }
          alertmanager:
            alertmanager:
              {
                url: "https://192.0.2.9",
                headers: { X-Org: a },
                tls: { verify: true },
                user: pointsman,
                secretEnv: ALERTMANAGER_PASSWORD,
                alert: Down,
                labels: { site: a },
              }
          of: { atLeast: 2, of: [{ tcp: "192.0.2.11:80", weight: 2 }, { grpc: "192.0.2.11:9000" }] }
        records:
          "*.rfc2136.test": { A: 192.0.2.10 }
          l.embedded.test: { A: 192.0.2.10 }
          l.powerdns.test: { A: 192.0.2.10 }
          l.cloudflare.test: { A: 192.0.2.10 }
          l.route53.test: { A: 192.0.2.10 }
      b:
        targets:
          tcp: { tcp: "192.0.2.20:80" }
        records:
          "*.rfc2136.test": { A: 192.0.2.20 }
          l.embedded.test: { A: 192.0.2.20 }
          l.powerdns.test: { A: 192.0.2.20 }
          l.cloudflare.test: { A: 192.0.2.20 }
          l.route53.test: { A: 192.0.2.20 }
    fence: { exec: [/bin/fence] }
    verify: { probe: { http: "https://l.embedded.test/" } }
    announce: [{ webhook: "http://192.0.2.8/told" }, { exec: [/bin/tell] }]
    route:
      - rfc2136:
          zone: rfc2136.test
          server: [192.0.2.53, "192.0.2.54:5353"]
          key: { name: pointsman, algorithm: hmac-sha512, secretFile: /etc/tsig }
          ttl: 7s
          timeout: 2s
          concurrency: 4
      - embedded: { zone: embedded.test }
      - haproxy:
          socket: ["192.0.2.7:9999", "192.0.2.8:9999"]
          backend: long
          servers: { a: [a1, a2], b: [b1] }
          drain: { timeout: 5s, sessions: 2 }
          timeout: 2s
          concurrency: 4
      - balancer: { agents: [edge, edge2], drain: { timeout: 5s, sessions: 2 }, timeout: 2s, concurrency: 4 }
      - powerdns:
          {
            zone: powerdns.test,
            url: "https://192.0.2.53",
            caFile: /etc/ca.pem,
            secretFile: /etc/key,
            ttl: 7s,
            timeout: 2s,
            concurrency: 4,
          }
      - cloudflare:
          {
            zone: cloudflare.test,
            zoneId: abc,
            secretFile: /etc/token,
            proxied: false,
            url: "https://192.0.2.5/v4",
            ttl: 30s,
            timeout: 2s,
            concurrency: 4,
          }
      - route53:
          {
            zone: route53.test,
            hostedZoneId: /hostedzone/Z1,
            key: { id: AKIA, secretEnv: AWS },
            url: "https://192.0.2.6",
            ttl: 7s,
            timeout: 2s,
            concurrency: 4,
          }
      - webhook:
          { url: "http://192.0.2.8/move", caFile: /etc/ca.pem, secretEnv: TOKEN, timeout: 2s, concurrency: 4 }
      - exec: { command: [/bin/move, now], rehearse: [/bin/move, --dry-run], timeout: 2s, concurrency: 4 }
      - exec: { command: [/bin/assign], read: [/bin/show], values: { a: eni-a, b: 42 }, readEvery: 5m }
notify:
  mail: { mail: { server: smtp.example.test, from: p@example.test, to: ops@example.test } }
  login:
    mail:
      {
        server: "smtp.example.test:465",
        from: p@example.test,
        to: [a@example.test, b@example.test],
        user: p,
        secretEnv: PASSWORD,
        caFile: /etc/ca.pem,
      }
    events: [switch_done]
    groups: [long]
    timeout: 2s
    gather: 1s
    flapWindow: 1m
  webhook: { webhook: "https://api.example.test/in" }
  bearer: { webhook: { url: "https://api.example.test/in", secretFile: /etc/bearer, caFile: /etc/ca.pem } }
  exec: { exec: [/bin/tell] }
  slack: { slack: { secretEnv: SLACK } }
  mattermost: { mattermost: { secretEnv: MATTERMOST } }
  teams: { teams: { secretEnv: TEAMS } }
  discord: { discord: { secretEnv: DISCORD } }
  googlechat: { googlechat: { secretEnv: CHAT } }
  dingtalk: { dingtalk: { secretEnv: DINGTALK, sign: { secretEnv: DINGTALK_KEY } } }
  feishu: { feishu: { secretEnv: FEISHU } }
  wecom: { wecom: { secretEnv: WECOM } }
  telegram: { telegram: { secretEnv: TELEGRAM, chat: -1001 } }
  pagerduty: { pagerduty: { secretEnv: PAGERDUTY } }
  opsgenie: { opsgenie: { secretEnv: OPSGENIE, url: "https://api.eu.example.test/v2/alerts" } }
