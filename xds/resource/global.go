package resource

// GlobalExtension is the name of the Extension that holds a Gateway's global policies.
const GlobalExtension = "fleetgate.filters.http.global"

// Stamp is a placeholder in GlobalExtension that appears before any user-supplied text. Replacing it with other text of
// the same length changes the Extension's bytes, but not its meaning.
const Stamp = "stamp-of-sending"
