# The agent of site a in docker-compose.yml. Port 8080 answers clients only while this site is primary.
cluster: compose
site: a
listen: 10.77.0.11:7404
tls: {}
witnesses: { w-a: 10.77.0.11:7400, w-b: 10.77.0.12:7400, w-c: 10.77.0.13:7400 }
groups:
  shop:
    ports: { tcp: 8080, allow: witnesses }
