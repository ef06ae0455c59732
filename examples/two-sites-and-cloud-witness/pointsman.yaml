# Two datacentres with three services each, a name server of your own (BIND, Knot, ...), and a third witness on any small
# machine elsewhere. The same file lies at every witness; start one with
#
#   pointsman run --config /etc/pointsman/pointsman.yaml --witness w-a
#
# `pointsman config check` says what is wrong with it, and what is legal and unwise. docs/reference/configuration.md explains each key.

cluster: acme
version: 1                  # `config apply` numbers later versions itself
tls: {}                     # `pointsman tls init` makes the certificates

witnesses:                  # keep the order: it numbers the witnesses
  w-a:
    site: a
    peer: [10.1.0.5:7400, 198.51.100.5:7400]    # one address for each carrier
    admin: 10.1.0.5:7401
  w-b:
    site: b
    peer: [10.2.0.5:7400, 203.0.113.5:7400]
    admin: 10.2.0.5:7401
  w-c:                      # the tie-breaker stands at no site
    peer: [192.0.2.77:7400, 192.0.2.78:7400]
    admin: 192.0.2.77:7401

sites: [a, b]

timings: { profile: wan }

groups:
  shop:
    sites:                  # in order of priority; `lag` is asked only of a site that is to take over
      a:
        targets:
          web: { http: "http://10.1.0.10/health" }
          api: { tcp: 10.1.0.10:9000 }
          db:               # a plugin: 0 is OK, 1 is WARNING (slow, but it works)
            exec: { command: [/usr/lib/nagios/plugins/check_pgsql, -H, 10.1.0.10], expectExit: [0, 1] }
            interval: 5s
            timeout: 3s
          lag: { exec: [/usr/local/bin/replica-is-fresh, 10.1.0.10], interval: 5s, required: promotion }
        records:
          www.example.com: { A: 10.1.0.10 }
      b:
        targets:
          web: { http: "http://10.2.0.10/health" }
          api: { tcp: 10.2.0.10:9000 }
          db:
            exec: { command: [/usr/lib/nagios/plugins/check_pgsql, -H, 10.2.0.10], expectExit: [0, 1] }
            interval: 5s
            timeout: 3s
          lag: { exec: [/usr/local/bin/replica-is-fresh, 10.2.0.10], interval: 5s, required: promotion }
        records:
          www.example.com: { A: 10.2.0.10 }
    budget: { switches: 5, within: 1h }   # a site that comes and goes: five moves, then it waits for you
    fence: none             # nothing keeps the old site from serving on; `config check` says so
    promote: { exec: [/usr/local/bin/promote-database], timeout: 30s }
    client: { http: "http://www.example.com/health" }   # what clients see; it pages, and moves nothing
    route:
      - rfc2136:
          zone: example.com
          server: 10.0.0.53:53
          key: { name: pointsman, algorithm: hmac-sha256, secretFile: /etc/pointsman/tsig.key }
    # A name server that is lost with its site comes back, or is replaced; then the switch goes on by itself.
    steps: { route: { onFailure: retry } }
    verify: { resolvers: [10.1.0.53:53, 10.2.0.53:53], timeout: 30s }
    announce:
      - webhook: "https://chat.example.com/hooks/failover"
