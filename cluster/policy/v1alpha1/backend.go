package v1alpha1

// BackendSettings are the fields of a TrafficPolicy that concern connections to backends.
type BackendSettings struct {
}
