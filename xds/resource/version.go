package resource

import (
	"fmt"
	"strings"
)

// The oldest release of Envoy that accepts all resources. Older ones reject most policies.
const minEnvoyMajor, minEnvoyMinor = 1, 40

// tooOldText must never change. Stored rejections of all format levels contain it, and BlamesEnvoy searches for it.
const tooOldText = " is too old (Fleetgate needs "

// CheckEnvoy returns an error if a version of Envoy, such as "1.39.1", is too old. An unknown version passes.
func CheckEnvoy(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || major > minEnvoyMajor ||
		major == minEnvoyMajor && minor >= minEnvoyMinor {
		return nil
	}
	return fmt.Errorf("%s %s%s%d.%d or newer)", "Envoy", version, tooOldText, minEnvoyMajor, minEnvoyMinor)
}

// BlamesEnvoy reports whether the message of a rejection begins with an error from CheckEnvoy.
func BlamesEnvoy(message string) bool {
	cause, _, _ := strings.Cut(message, ":")
	return strings.Contains(cause, tooOldText)
}
