# An agent's file with every kind of balancer.
cluster: golden
agent: edge
site: a
data: /var/lib/pointsman-agent
witnesses:
  w-a: 192.0.2.1:7400
  w-b: 192.0.2.2:7400
  w-c: 192.0.2.3:7400
balancers:
  short: { nginx: { file: /etc/nginx/short.conf, servers: { a: "192.0.2.10:80", b: "192.0.2.20:80" } } }
  long:
    nginx:
      file: /etc/nginx/long.conf
      config: /etc/nginx/nginx.conf
      pidFile: /run/other.pid
      servers: { a: ["192.0.2.10:80 weight=2", "192.0.2.11:80 backup"], b: "192.0.2.20:80" }
  tcp: { ipvs: { tcp: "192.0.2.50:443", servers: { a: "192.0.2.10:443 weight=2", b: "192.0.2.20:443" } } }
  udp: { ipvs: { udp: "192.0.2.50:53", servers: { a: "192.0.2.10:53", b: "192.0.2.20:53" } } }
  fwmark: { ipvs: { fwmark: 7, servers: { a: "192.0.2.10:80", b: "192.0.2.20:80" } } }
