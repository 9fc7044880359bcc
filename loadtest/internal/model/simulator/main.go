// SPDX-License-Identifier: Apache-2.0

// Command simulator runs a simulated model server in a pod. It prints the ID of each request that it receives.
package main

import (
	"log"
	"net/http"
	"os"

	"github.com/fleetgate/fleetgate/loadtest/internal/model"
)

func main() {
	pod, err := os.Hostname()
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe(":"+model.Port, model.NewServer(pod, os.Stdout)))
}
