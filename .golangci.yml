# The linters that golangci-lint runs by default, with two exceptions.
version: "2"
issues:
  max-issues-per-linter: 0
  max-same-issues: 0
linters:
  settings:
    staticcheck:
      checks: ["all", "-QF*", "-SA1019", "-ST1000", "-ST1003", "-ST1005", "-ST1016", "-ST1020", "-ST1021", "-ST1022"] # suggestions of style; and we serve fields that the Gateway API has deprecated
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck] # a test that ends closes without asking
