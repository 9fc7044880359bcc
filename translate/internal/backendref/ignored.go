// SPDX-License-Identifier: Apache-2.0

package backendref

// IgnoredFields are the fields of a Service, and of one of its ports, that proxies do not implement. The records
// of backends store them.
type IgnoredFields struct {
	AppProtocol string `json:",omitempty"` // a value that selects no protocol
	HasTLS      bool   `json:",omitempty"` // a policy gives TLS to the port with that AppProtocol
	Affinity    bool   `json:",omitempty"` // sessionAffinity is ClientIP
	NodeLocal   bool   `json:",omitempty"` // internalTrafficPolicy is Local, and no hints prefer the proxy's node
}
