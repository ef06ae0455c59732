# Checks the configuration for each merge request, and applies it on the default branch.
#
# The runner needs the `pointsman` command and a way to the witnesses' admin ports.
# POINTSMAN_IDENTITY is a CI/CD variable of the type "File", with the output of `pointsman tls issue admin pipeline`.
# The trial runs the document's programs on the witnesses, so give that variable only to protected branches.
# An ordinary merge request then runs only `check`; `apply` still tries the configuration before it changes anything.
variables:
  POINTSMAN_ADDRESS: 10.1.0.5:7401,10.2.0.5:7401,10.3.0.5:7401

check:
  stage: test
  # Without rules, a job is left out of merge request pipelines.
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event"
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  script:
    - pointsman config check pointsman.yaml
    - test -n "$POINTSMAN_IDENTITY" || echo "Not tried on the witnesses, because this pipeline does not get POINTSMAN_IDENTITY."

try:
  stage: test
  rules:
    - if: $CI_PIPELINE_SOURCE == "merge_request_event" && $POINTSMAN_IDENTITY
  script:
    - pointsman config apply pointsman.yaml --dry-run

apply:
  stage: deploy
  resource_group: pointsman
  rules:
    - if: $CI_COMMIT_BRANCH == $CI_DEFAULT_BRANCH
  script:
    - pointsman config apply pointsman.yaml --yes --by "$GITLAB_USER_LOGIN" --reason "$CI_COMMIT_SHORT_SHA $CI_COMMIT_TITLE"
  # Exit code 3: no witness or no leader answered, and nothing was done.
  retry:
    max: 2
    exit_codes: 3
