package resource

import (
	"fmt"
	"strings"
)

// The oldest release of Envoy that accepts all resources. Older ones reject most policies.
const minEnvoyMajor, minEnvoyMinor = 1, 40

// envoyTooOldMarker is the part of CheckEnvoy's error that BlamesEnvoy searches for. It must never change, because it
// appears in stored rejection messages of all format levels.
const envoyTooOldMarker = " is too old (Fleetgate needs "

// CheckEnvoy returns an error if a version of Envoy, such as "1.39.1", is too old. An unknown version passes.
func CheckEnvoy(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || major > minEnvoyMajor ||
		major == minEnvoyMajor && minor >= minEnvoyMinor {
		return nil
	}
	return fmt.Errorf("%s %s%s%d.%d or newer)", "Envoy", version, envoyTooOldMarker, minEnvoyMajor, minEnvoyMinor)
}

// BlamesEnvoy reports whether the message of a rejection begins with an error from CheckEnvoy.
func BlamesEnvoy(message string) bool {
	cause, _, _ := strings.Cut(message, ":")
	return strings.Contains(cause, envoyTooOldMarker)
}
