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
      packages: write # the image
      id-token: write # keyless signing
    env:
      GH_TOKEN: ${{ github.token }}
      REGISTRY: ${{ vars.REGISTRY }} # the host of GitHub's container registry
    steps:
    - uses: actions/checkout@v5
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: sigstore/cosign-installer@v3
    - name: Build the release, and push its image
      run: |
        echo "$GH_TOKEN" | docker login "${REGISTRY:?}" --username "$GITHUB_ACTOR" --password-stdin
        make release VERSION="$GITHUB_REF_NAME" IMAGE="$REGISTRY/${GITHUB_REPOSITORY,,}" ARGS=-push
    - name: Sign the image and the checksums
      working-directory: bin/release/${{ github.ref_name }}
      run: |
        image=$(grep -oE -m1 "$REGISTRY"'/[^" ]+@sha256:[0-9a-f]{64}' install.yaml)
        cosign sign --yes "$image"
        cosign sign-blob --yes --bundle checksums.txt.bundle checksums.txt
    - name: Create the draft
      run: |
        gh release create "$GITHUB_REF_NAME" --draft --verify-tag --title "$GITHUB_REF_NAME" \
          --notes "See deploy/docs/release-notes.md." "bin/release/$GITHUB_REF_NAME"/*
