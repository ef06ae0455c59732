# Two sites whose hosts have the service's address themselves, and a third witness in a cloud. The agent on each host holds
# the address while its site is primary. When the witnesses fall silent, the host's kernel stops the traffic, so two sites
# never answer at once. No name server is needed. agent-a.yaml and agent-b.yaml are the agents' own files.

cluster: acme
version: 1
tls: {}                     # `pointsman tls init` makes the certificates

witnesses:
  w-a: { site: a, peer: [10.1.0.5:7400, 198.51.100.5:7400], admin: 10.1.0.5:7401 }
  w-b: { site: b, peer: [10.2.0.5:7400, 203.0.113.5:7400], admin: 10.2.0.5:7401 }
  w-cloud: { peer: [10.9.0.5:7400, 192.0.2.77:7400], admin: 192.0.2.77:7401 }

sites: [a, b]

timings:
  profile: wan
  lease: 3s                 # for so long a site may serve without hearing from the leader

groups:
  shop:
    sites:
      a:
        agents: a-1         # without this line the agent is named as its site
        targets:
          web: { http: "http://10.1.0.10:8080/health" }
          db: { tcp: 10.1.0.10:5432 }
      b:
        agents: b-1
        targets:
          web: { http: "http://10.2.0.10:8080/health" }
          db: { tcp: 10.2.0.10:5432 }
    client: { http: "http://10.50.0.10:8080/health" }   # the virtual address, as clients use it
    fence: { agent: { drain: 20s, promote: 30s } }    # the agents have these hooks, and the plan waits for them
