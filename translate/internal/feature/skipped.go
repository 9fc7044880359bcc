package feature

import (
	"fmt"

	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// maxSkipped is the number of unusable credentials of a Secret that a status names.
const maxSkipped = 10

// skip notes the credentials of a Secret that cannot be used, given the results of reading it. It returns an error if
// nobody may enter.
func (g *Guard) skip(field, secret string, skipped []error, failed error) error {
	if len(skipped) > 0 && !g.Allows(format.SkippedCredentials) {
		failed = skipped[0]
	}
	if failed != nil {
		return badData("Secret %s: %v", secret, failed)
	}
	note := func(message string) {
		g.Skipped = append(g.Skipped, record.Problem{Condition: "PartiallyInvalid", Reason: ReasonInvalidData, Rule: -1,
			Message: message})
	}
	if len(skipped) > 0 {
		note(fmt.Sprintf("%s: Secret %s has unusable entries, while its other entries work", field, secret))
	}
	for _, err := range skipped[:min(len(skipped), maxSkipped)] {
		note(err.Error())
	}
	if more := len(skipped) - maxSkipped; more > 0 {
		note(fmt.Sprintf("and %d more", more))
	}
	return nil
}
