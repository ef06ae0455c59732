# Add this to the cluster's configuration. Each site has an HAProxy and an agent as in ../haproxy.
# The name points to the primary site's HAProxy. Both HAProxies send to the primary, so a client that still has the old
# address is served through the old site.
groups:
  shop:
    sites:
      a: { records: { www.gtm.example.com: { A: 198.51.100.7 } } }
      b: { records: { www.gtm.example.com: { A: 203.0.113.7 } } }
    fence: agent
    route:
      - embedded: gtm.example.com   # or any other DNS route
      - haproxy:
          socket: [10.1.0.7:9999, 10.2.0.7:9999]
          backend: shop
          servers: { a: a1, b: b1 }
          drain: 5s
