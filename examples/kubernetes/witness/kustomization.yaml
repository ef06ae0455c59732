resources: [witness.yaml]
configMapGenerator:
  - name: witness
    files: [pointsman.yaml, pointsman-local.yaml]
# Your own copy of the Pointsman image.
images:
  - { name: pointsman, newName: registry.example.com/pointsman, newTag: 0.5.0 }
