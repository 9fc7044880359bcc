package resource

import (
	"fmt"
	"strings"
)

// The oldest release of Envoy that accepts all resources. Older ones reject most policies.
const oldestMajor, oldestMinor = 1, 40

// tooOld must keep its bytes: the store has it in the rejections of all format levels, and BlamesEnvoy looks for it.
const tooOld = " is too old (Fleetgate needs "

// CheckEnvoy returns an error if a version of Envoy, such as "1.39.1", is too old. An unknown version passes.
func CheckEnvoy(version string) error {
	var major, minor int
	if _, err := fmt.Sscanf(version, "%d.%d", &major, &minor); err != nil || major > oldestMajor ||
		major == oldestMajor && minor >= oldestMinor {
		return nil
	}
	return fmt.Errorf("%s %s%s%d.%d or newer)", "Envoy", version, tooOld, oldestMajor, oldestMinor)
}

// BlamesEnvoy reports whether the message of a rejection begins with an error of CheckEnvoy.
func BlamesEnvoy(message string) bool {
	cause, _, _ := strings.Cut(message, ":")
	return strings.Contains(cause, tooOld)
}
