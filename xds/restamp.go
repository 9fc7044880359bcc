// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"crypto/rand"

	"google.golang.org/grpc/mem"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Field numbers in Secret, TlsCertificate and DataSource.
const secretCertificateField, certificatePasswordField, inlineStringField = 2, 3, 3

// restamped returns an encoded Secret whose bytes the client has never seen, if it is a certificate. If Envoy 1.40
// rejects a Secret and then receives the same bytes again, it ACKs them without applying them. The stamp is a password,
// which an unencrypted key ignores.
func restamped(it *item) mem.BufferSlice {
	message := it.marshalledResource()
	if nestedField(message, secretCertificateField) == "" {
		return it.entry
	}
	password := appendString(nil, certificatePasswordField, string(appendString(nil, inlineStringField, rand.Text())))
	return frameEntry(resource.Secret, resource.Resource{Name: it.name, Version: it.version,
		Bytes: [][]byte{appendString([]byte(message), secretCertificateField, string(password))}})
}
