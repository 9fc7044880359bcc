package v1alpha1

// Basic checks users and passwords.
type Basic struct {
	// secretRef names an htpasswd file.
	SecretRef KeyRef `json:"secretRef"`
}

// APIKey checks keys.
type APIKey struct {
}
