name: Nightly

on:
  schedule:
  - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: make ${{ matrix.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        target: [seeds, fuzz, measure, vulncheck]
        include:
        - {target: fuzz, fuzztime: 10m}
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0 # The upgrade tests build earlier commits.
        persist-credentials: false
    - run: sudo apt-get update && sudo apt-get install --yes knot # make fetches it only on Debian 12.
    # The labs need root for network namespaces and loop devices.
    - run: sudo git config --system --add safe.directory "$PWD"
    - run: sudo env "PATH=$PATH" make "$TARGET" "FUZZTIME=$FUZZTIME"
      env:
        TARGET: ${{ matrix.target }}
        FUZZTIME: ${{ matrix.fuzztime }}
    - if: failure() && matrix.target == 'fuzz'
      uses: actions/upload-artifact@v4
      with:
        name: fuzz-inputs
        path: "*/**/testdata/fuzz"
