package v1alpha1

// Former names of the values that switch a setting.
const (
	// Deprecated: Use On.
	AdminOn = On
	// Deprecated: Use Off.
	AdminOff = Off
)
