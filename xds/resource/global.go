package resource

// GlobalExtension is the name of the Extension that holds a Gateway's global policies.
const GlobalExtension = "fleetgate.filters.http.global"

// Stamp is a placeholder in the encoded GlobalExtension. It comes before any user-supplied text, so its first
// occurrence is always the placeholder. The xDS server replaces it with random text of the same length to change the
// Extension's bytes without changing its meaning.
const Stamp = "stamp-of-sending"
