resources: [shop.yaml]
# Your own copy of the Pointsman image.
images:
  - { name: pointsman, newName: registry.example.com/pointsman, newTag: 0.5.0 }
