package feature

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxListedUnusableCredentials is the maximum number of a Secret's unusable credentials that a status lists.
const maxListedUnusableCredentials = 10

// warnOfUnusableCredentials adds warnings for the unusable credentials of a Secret. skipped and failed are the results
// of parsing
// the Secret. It returns an error if the policy must deny all requests.
func (g *Guard) warnOfUnusableCredentials(field, secret string, skipped []error, failed error) error {
	if len(skipped) > 0 && !g.Allows(format.SkippedCredentials) {
		failed = skipped[0]
	}
	if failed != nil {
		return invalidDataError("Secret %s: %v", secret, failed)
	}
	note := func(message string) {
		g.Warnings = append(g.Warnings, record.Problem{Condition: "PartiallyInvalid", Reason: ReasonInvalidData, Rule: -1,
			Message: message})
	}
	if len(skipped) > 0 {
		note(fmt.Sprintf("%s: Secret %s has unusable entries, while its other entries work", field, secret))
	}
	for _, err := range skipped[:min(len(skipped), maxListedUnusableCredentials)] {
		note(err.Error())
	}
	if more := len(skipped) - maxListedUnusableCredentials; more > 0 {
		note(fmt.Sprintf("and %d more", more))
	}
	return nil
}
