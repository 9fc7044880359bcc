# Builds and signs a release from a tag, and leaves it as a draft. See deploy/docs/release.md.
name: Release

on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]

permissions: {}

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    permissions:
      contents: write # the draft
      packages: write # the image and the chart
      id-token: write # keyless signing
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ${{ vars.REGISTRY }} # the host of GitHub's container registry
    steps:
    - uses: actions/checkout@3d3c42e5aac5ba805825da76410c181273ba90b1 # v7.0.1
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: sigstore/cosign-installer@6f9f17788090df1f26f669e9d70d6ae9567deba6 # v4.1.2
    - name: Build the release, and push its image and its chart
      run: |
        set -o pipefail
        echo "$GH_TOKEN" | docker login "${REGISTRY:?}" --username "$GITHUB_ACTOR" --password-stdin
        make release VERSION="$GITHUB_REF_NAME" IMAGE="$REGISTRY/${GITHUB_REPOSITORY,,}" ARGS=-push 2>&1 |
          tee "$RUNNER_TEMP/release.log"
    - name: Sign the image, the chart and the checksums
      working-directory: bin/release/${{ github.ref_name }}
      run: |
        image=$(grep -oE -m1 "$REGISTRY"'/[^" ]+@sha256:[0-9a-f]{64}' install.yaml)
        chart=$(grep -oE -m1 "$REGISTRY"'/[^ ]+/charts/fleetgate@sha256:[0-9a-f]{64}' "$RUNNER_TEMP/release.log")
        cosign sign --yes "$image" "$chart"
        cosign sign-blob --yes --bundle checksums.txt.bundle checksums.txt
    - name: Create the draft
      run: |
        gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" \
          --notes "See deploy/docs/release-notes.md." "bin/release/$GITHUB_REF_NAME"/*
