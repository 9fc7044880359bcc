package feature

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxListedUnusableCredentials is the maximum number of a Secret's unusable credentials that a status lists.
const maxListedUnusableCredentials = 10

// warnOfUnusableCredentials adds warnings for the unusable entries of a Secret with passwords or API keys. entryErrors
// holds the error for each such entry, and secretErr is the error for the Secret as a whole, if any. It returns an
// error if the policy must deny all requests.
func (g *AccessPolicyCompiler) warnOfUnusableCredentials(field, secret string, entryErrors []error,
	secretErr error) error {
	if len(entryErrors) > 0 && !g.Allows(format.SkippedCredentials) {
		secretErr = entryErrors[0]
	}
	if secretErr != nil {
		return invalidDataError("Secret %s: %v", secret, secretErr)
	}
	note := func(message string) {
		g.Warnings = append(g.Warnings, record.Problem{Condition: "PartiallyInvalid", Reason: ReasonInvalidData, Rule: -1,
			Message: message})
	}
	if len(entryErrors) > 0 {
		note(fmt.Sprintf("%s: Secret %s has unusable entries, while its other entries work", field, secret))
	}
	for _, err := range entryErrors[:min(len(entryErrors), maxListedUnusableCredentials)] {
		note(err.Error())
	}
	if more := len(entryErrors) - maxListedUnusableCredentials; more > 0 {
		note(fmt.Sprintf("and %d more", more))
	}
	return nil
}
