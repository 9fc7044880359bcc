// Package deploy contains the manifests of an installation. They are embedded in the binary, including the Gateway
// API's CRDs. With these, Fleetgate validates directories of manifests, which have no API server, by the same schemas
// as a cluster does.
package deploy

import "embed"

// CRDs contains two directories. crds has the CRDs of the Gateway API's standard channel, as its module ships them, and
// our own. experimental has those of the experimental channel, ServiceExport and InferencePool.
// install.yaml does not contain experimental, so that a cluster with the standard channel keeps it.
//
//go:embed crds/*.yaml experimental/*.yaml
var CRDs embed.FS

// Member contains what Fleetgate needs in every cluster whose Gateways it serves. `fleetgate cluster add` applies it.
// The files are those of an installation, and the permission to renew a token.
//
//go:embed namespace.yaml rbac.yaml fleets-rbac.yaml fleets-policy.yaml flowschema.yaml member/*.yaml
//go:embed crds/fleetgate.io_*.yaml
var Member embed.FS

// Edge contains the manifests of a member cluster's edge replicas. `fleetgate cluster edge` fills in their
// {{placeholders}}.
//
//go:embed edge/edge.yaml
var Edge string

// Voter contains the manifests of a member cluster's voter: two files with {{placeholders}}, and the files that it
// shares with the replicas of an installation. `fleetgate cluster voter` combines them.
//
//go:embed voter/*.yaml access.yaml home-rbac.yaml replicas.yaml member/token-rbac.yaml
var Voter embed.FS

// Example contains the manifests that `fleetgate dev` writes where it finds none.
//
//go:embed examples/dev/*.yaml
var Example embed.FS
