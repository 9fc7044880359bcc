package resource

// GlobalExtension names the Extension with the global policies of a Gateway.
const GlobalExtension = "fleetgate.filters.http.global"

// Stamp stands in GlobalExtension, before any text of a user, where any other text of its length means the same.
const Stamp = "stamp-of-sending"
