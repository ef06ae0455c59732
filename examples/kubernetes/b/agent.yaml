cluster: shop
site: b
tls: {}
witnesses: { w-a: 10.1.0.5:7400, w-b: 10.2.0.5:7400, w-c: 10.3.0.5:7400 }
groups:
  shop:
    ports: { tcp: 8080, refuse: reset }
