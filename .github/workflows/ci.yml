name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # The linter and the upgrade tests read earlier commits.
        persist-credentials: false
    - run: sudo apt-get update && sudo apt-get install --yes knot # make fetches it only on Debian 12.
    # The labs need root for network namespaces and loop devices.
    - run: sudo git config --system --add safe.directory "$PWD"
    - run: sudo env "PATH=$PATH" .ci/run
    - if: failure()
      uses: actions/upload-artifact@v4
      with:
        name: test-output
        include-hidden-files: true
        path: |
          .cache/test
          .cache/lab

  site:
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
    - uses: actions/checkout@v5
      with:
        persist-credentials: false
    - run: make site
    - uses: actions/upload-artifact@v4
      with:
        name: site
        path: bin/site
