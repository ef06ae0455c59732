# Add this to the cluster's configuration.
groups:
  shop:
    fence: agent                    # `requests` would only wait for HAProxy's idle connections
    route:
      - haproxy:
          socket: 10.1.0.7:9999
          backend: shop
          servers: { a: a1, b: b1 }
          drain: 5s                 # running requests get this long, while new ones wait
