package resource

// Refuser is the name of an internal listener in Envoy's bootstrap that accepts each connection, and then closes it. It
// gets the share of the connections that a route must reject. Envoy would retry a connection that is not accepted.
const Refuser = "fleetgate_refuser"

// BootstrapListeners is the number of all listeners in a bootstrap: OwnListeners and Refuser.
const BootstrapListeners = OwnListeners + 1
