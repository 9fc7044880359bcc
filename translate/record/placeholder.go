package record

// A member cluster counts as fully read only once every referenced record exists. But a record may be impossible to
// compile, because a Service has no EndpointSlices or the API server fails to return a Secret. The replica that should
// compile the record then writes a placeholder, so that the cluster can still count as fully read. Readers treat a
// placeholder like a missing record, so only the objects that refer to that record have to wait.

// placeholderPayload is an empty CBOR map. Every real record has fields.
var placeholderPayload = []byte{0xa0}

// Placeholder returns the content of a record that cannot be compiled yet.
func Placeholder() Content { return NewContent(placeholderPayload, nil) }

// IsPlaceholder reports whether a payload is a placeholder.
func IsPlaceholder(payload []byte) bool { return Equal(payload, placeholderPayload) }
