// SPDX-License-Identifier: Apache-2.0

package xds

import (
	"crypto/rand"
	"slices"

	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/fleetgate/fleetgate/xds/resource"
)

// Field numbers in Secret, TlsCertificate, CertificateValidationContext and DataSource.
const (
	secretCertificateField, secretValidationField = 2, 4
	certificatePasswordField, trustedCAField      = 3, 1
	inlineBytesField, inlineStringField           = 2, 3
)

// restamped returns an encoded Secret whose bytes the client has never seen, if it holds certificates. If Envoy 1.40
// rejects a Secret and then receives the same bytes again, it ACKs them without applying them. The stamp is a password,
// which an unencrypted key ignores, or text behind the last PEM block of CA certificates.
func restamped(it *item) mem.BufferSlice {
	message := it.marshalledResource()
	var stamp []byte
	if nestedField(message, secretCertificateField) != "" {
		stamp = nest(rand.Text(), secretCertificateField, certificatePasswordField, inlineStringField)
	} else if bundle := nestedField(message, secretValidationField, trustedCAField, inlineBytesField); bundle != "" {
		stamp = nest(bundle+"\n"+rand.Text(), secretValidationField, trustedCAField, inlineBytesField)
	} else {
		return it.entry
	}
	return frameEntry(resource.Secret, resource.Resource{Name: it.name, Version: it.version,
		Bytes: [][]byte{append([]byte(message), stamp...)}})
}

// nest returns a message that sets one nested field. Appended to another message, it is merged into that one.
func nest(value string, path ...protowire.Number) []byte {
	for _, number := range slices.Backward(path) {
		value = string(appendString(nil, number, value))
	}
	return []byte(value)
}
