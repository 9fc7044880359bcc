// SPDX-License-Identifier: Apache-2.0

// Command acmesolver runs cert-manager's server for one HTTP-01 challenge, with the flags that the controller passes.
package main

import (
	"flag"
	"log"

	"github.com/cert-manager/cert-manager/pkg/issuer/acme/http/solver"
	"k8s.io/klog/v2"
)

func main() {
	var s solver.HTTP01Solver
	flag.IntVar(&s.ListenPort, "listen-port", 0, "the port")
	flag.StringVar(&s.Domain, "domain", "", "the name that is validated")
	flag.StringVar(&s.Token, "token", "", "the last element of the path")
	flag.StringVar(&s.Key, "key", "", "the answer")
	flag.Parse()
	log.Fatal(s.Listen(klog.Background()))
}
