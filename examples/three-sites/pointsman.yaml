# Three datacentres, a witness at each, and no name server but the witnesses' own: they answer for gtm.example.com from the
# replicated state. In the parent zone, delegate it:
#
#   gtm.example.com.  NS  ns1.gtm.example.com.     (and ns2, ns3, with their addresses as glue)
#   www.example.com.  CNAME  www.gtm.example.com.

cluster: acme-three
version: 1
tls: {}                     # `pointsman tls init` makes the certificates

witnesses:
  w-a: { site: a, peer: [10.1.0.5:7400, 198.51.100.5:7400], admin: 10.1.0.5:7401, dns: 198.51.100.5:53 }
  w-b: { site: b, peer: [10.2.0.5:7400, 203.0.113.5:7400], admin: 10.2.0.5:7401, dns: 203.0.113.5:53 }
  w-c: { site: c, peer: [10.3.0.5:7400, 192.0.2.5:7400], admin: 10.3.0.5:7401, dns: 192.0.2.5:53 }

sites: [a, b, c]

timings: { profile: fast }

probes: { interval: 500ms, fall: 4 }    # for every target that does not say otherwise

dns:
  maxStaleness: 30s         # out of contact with a leader for longer, a witness answers ...
  whenStale: servfail       # ... "ask another one" instead of what it last knew
  zones:
    gtm.example.com:
      nameServers: [ns1.gtm.example.com, ns2.gtm.example.com, ns3.gtm.example.com]
      contact: hostmaster@example.com
      ttl: 3s
      records:
        ns1.gtm.example.com: { A: 198.51.100.5 }
        ns2.gtm.example.com: { A: 203.0.113.5 }
        ns3.gtm.example.com: { A: 192.0.2.5 }

groups:
  shop:
    sites:
      a:
        targets:
          web: &web-a       # YAML anchors work; the second group below uses this one
            http: { url: "https://198.51.100.10/health", tls: { serverName: www.example.com } }
          cache: { tcp: 198.51.100.10:6379, required: false }
        records: { www.gtm.example.com: { A: 198.51.100.10, AAAA: "2001:db8:a::10" } }
      b:
        targets:
          web: &web-b
            http: { url: "https://203.0.113.10/health", tls: { serverName: www.example.com } }
          cache: { tcp: 203.0.113.10:6379, required: false }
        records: { www.gtm.example.com: { A: 203.0.113.10, AAAA: "2001:db8:b::10" } }
      c:
        targets:
          web: &web-c
            http: { url: "https://192.0.2.10/health", tls: { serverName: www.example.com } }
          cache: { tcp: 192.0.2.10:6379, required: false }
        records: { www.gtm.example.com: { A: 192.0.2.10, AAAA: "2001:db8:c::10" } }
    holdDown: 2m
    failback: { automatic: 30m }
    fence: { exec: [/usr/local/bin/power-off-site], timeout: 20s }
    drain: { exec: [/usr/local/bin/drain-site], timeout: 20s }
    promote: { exec: [/usr/local/bin/promote-database], timeout: 30s }
    route:
      - embedded: gtm.example.com
    verify: { resolvers: [198.51.100.53:53, 203.0.113.53:53] }
    onFailure: next

  files:
    sites:
      b: { targets: { web: *web-b }, records: { files.gtm.example.com: { A: 203.0.113.10 } } }
      a: { targets: { web: *web-a }, records: { files.gtm.example.com: { A: 198.51.100.10 } } }
      c: { targets: { web: *web-c }, records: { files.gtm.example.com: { A: 192.0.2.10 } } }
    mode: hold              # moves by hand only, until `pointsman resume files`
    fence: none
    route: [{ embedded: gtm.example.com }]
    verify: { resolvers: [198.51.100.53:53] }
