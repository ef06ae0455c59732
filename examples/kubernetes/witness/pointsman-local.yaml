# A pod does not have the address of its Service.
listen:
  peer: 0.0.0.0:7400
  admin: 0.0.0.0:7401
  metrics: 0.0.0.0:7402
  dashboard: 0.0.0.0:7403
  dns: 0.0.0.0:5300
