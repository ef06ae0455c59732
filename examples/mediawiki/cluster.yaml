# Add to the output of `pointsman config show`; `fence` and `client` replace what is there.
groups:
  wiki:
    fence: { agent: { requests: 2s, stop: 15s } }
    client: { http: "https://wiki.example.com/api.php?action=query&meta=siteinfo&format=json" }
    sites:
      a:
        targets:
          nginx:
            http: { url: "https://10.1.0.10/health", tls: { serverName: wiki.example.com } }
          mediawiki:
            http: { url: "https://10.1.0.10/load.php", tls: { serverName: wiki.example.com } }
            required: primary
      b:
        targets:
          nginx:
            http: { url: "https://10.2.0.10/health", tls: { serverName: wiki.example.com } }
          mediawiki:
            http: { url: "https://10.2.0.10/load.php", tls: { serverName: wiki.example.com } }
            required: primary
