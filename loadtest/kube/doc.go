// SPDX-License-Identifier: Apache-2.0

// Package main runs local Kubernetes clusters. Each has the released etcd, kube-apiserver, kube-controller-manager and
// kube-scheduler. Its only node is a kubelet of our own, whose pods are processes in network namespaces.
//
// Of the packages below, rig is the API for commands and tests, build builds the programs, controlplane runs one
// cluster's control plane, and supervisor is the process inside the namespaces that runs all of it.
//
//	o, err := build.Options(ctx, rig.Options{Dir: t.TempDir(), Clusters: 2, Channel: "standard"}, os.Stderr)
//	r, err := rig.Up(ctx, o)
//	defer r.Down()
//
// Only the folder binaries is a separate module, because k8s.io/kubernetes needs 31 replace lines, which must not reach
// the main go.mod. Everything else belongs to the main module, so that `make kube` builds it and any test
// can start clusters.
package main
