package v1alpha1

// RateLimit limits the number of requests in a period.
type RateLimit struct {
	// requests is the number of requests.
	Requests uint32 `json:"requests"`
}
