name: Nightly

on:
  schedule:
  - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  long:
    name: make ${{ matrix.target }} ${{ matrix.only }}
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    strategy:
      fail-fast: false
      matrix:
        target: [seeds, fuzz, vulncheck, arm64]
        include:
        - {target: fuzz, fuzztime: 10m}
        # All of make measure would outlast a job. Its fuzz targets are those of make fuzz.
        - {target: measure, only: "TestMeasure[A-C]"}
        - {target: measure, only: "TestMeasure[D-G]"}
        - {target: measure, only: "TestMeasure[H-L]"}
        - {target: measure, only: "TestMeasure[M-Q]"}
        - {target: measure, only: "TestMeasure[R-S]"}
        - {target: measure, only: "TestMeasure[T-Z]"}
        - {target: measure, only: "assemble histories|sim Test([^M]|M[^e]|Me[^a])", seeds: 1000}
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        fetch-depth: 0 # The upgrade tests build earlier commits.
        persist-credentials: false
    - run: sudo rm -rf /usr/share/dotnet /usr/local/lib/android # The build cache needs their room.
    - run: sudo env "PATH=$PATH" .ci/packages qemu-aarch64=qemu-user venv=python3-venv
    # The labs need root for network namespaces and loop devices.
    - run: sudo git config --system --add safe.directory "$PWD"
    - run: sudo env "PATH=$PATH" make "$TARGET" "FUZZTIME=$FUZZTIME" "ONLY=$ONLY" "SEEDS=$SEEDS"
      env:
        TARGET: ${{ matrix.target }}
        FUZZTIME: ${{ matrix.fuzztime }}
        ONLY: ${{ matrix.only }}
        SEEDS: ${{ matrix.seeds }}
    - if: failure() && matrix.target == 'fuzz'
      uses: actions/upload-artifact@bbbca2ddaa5d8feaa63e36b76fdaad77386f024f # v7.0.0
      with:
        name: fuzz-inputs
        path: "*/**/testdata/fuzz"
