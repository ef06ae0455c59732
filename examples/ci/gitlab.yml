# Partition tests in GitLab: save this as .gitlab-ci.yml, or add the job to yours.
# It plays each scenario in disasters/ against pointsman.yaml. The artifact has a page for each.
failover:
  image: node:24
  script:
    - npm ci
    - npx --no -- pointsman sim --config pointsman.yaml --scenario disasters/*.txt --seeds 20 --junit report/junit.xml --html report/
  artifacts:
    when: always
    paths: [report/]
    reports:
      junit: report/junit.xml
