# Partition tests in GitHub Actions: save this as .github/workflows/failover.yml.
# It plays each scenario in disasters/ against pointsman.yaml. The artifact has a page for each, and the JUnit report.
name: failover
on: [push, pull_request]
permissions:
  contents: read
jobs:
  rehearse:
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v4
      - uses: actions/setup-node@v4
        with:
          node-version: 24
      - run: npm ci
      - run: npx --no -- pointsman sim --config pointsman.yaml --scenario disasters/*.txt --seeds 20 --junit report/junit.xml --html report/
      - uses: actions/upload-artifact@v4
        if: always()
        with:
          name: failover
          path: report/
