# The third location: only the tie-breaker.
resources: [../witness]
configMapGenerator:
  - { name: site, literals: [WITNESS=w-c] }
# Fixed addresses. AWS needs annotations instead: see docs/reference/versions.md.
# Keep to JSON patches: a merge patch drops one of the two ports with the number 53.
patches:
  - target: { kind: Service, name: witness }
    patch: "- { op: add, path: /spec/loadBalancerIP, value: 10.3.0.5 }"
  - target: { kind: Service, name: witness-dns }
    patch: "- { op: add, path: /spec/loadBalancerIP, value: 10.3.0.53 }"
