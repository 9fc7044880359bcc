package record

// A member cluster counts as fully read only once every referenced record exists. A record may be impossible to
// compile, because a Service has no EndpointSlices or the API server fails to return a Secret. The shard's owner then
// writes a placeholder. Readers treat a placeholder like a missing record, so only the objects that refer to it have to
// wait.

// placeholder is an empty CBOR map. Every real record has fields.
var placeholder = []byte{0xa0}

// Placeholder returns the content of a record that cannot be compiled yet.
func Placeholder() Content { return NewContent(placeholder, nil) }

// IsPlaceholder reports whether a payload is a placeholder.
func IsPlaceholder(payload []byte) bool { return Equal(payload, placeholder) }
