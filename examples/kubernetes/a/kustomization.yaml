# Site a: a witness, and the service with its agent.
resources: [../witness, ../shop]
configMapGenerator:
  - { name: site, literals: [WITNESS=w-a] }
  - { name: agent, files: [agent.yaml] }
# Fixed addresses. AWS needs annotations instead: see docs/reference/versions.md.
# Keep to JSON patches: a merge patch drops one of the two ports with the number 53.
patches:
  - target: { kind: Service, name: witness }
    patch: "- { op: add, path: /spec/loadBalancerIP, value: 10.1.0.5 }"
  - target: { kind: Service, name: witness-dns }
    patch: "- { op: add, path: /spec/loadBalancerIP, value: 10.1.0.53 }"
  - target: { kind: Service, name: shop }
    patch: "- { op: add, path: /spec/loadBalancerIP, value: 10.1.0.10 }"
