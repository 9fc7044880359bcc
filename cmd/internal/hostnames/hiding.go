// SPDX-License-Identifier: Apache-2.0

package hostnames

import (
	"fmt"
	"strings"
)

// A Hiding is a name that a deeper hostname's record takes away from a wildcard. A name exists in DNS once a deeper one
// does, and a wildcard answers only for names that do not exist (RFC 4592).
type Hiding struct{ name, wildcard string }

// FindHiding returns the first name that a hostname's record hides, or nil if there is none.
func FindHiding(hostname string, hasRecord func(name string) bool) *Hiding {
	_, name, _ := strings.Cut(hostname, ".")
	for wildcard := range Wildcards(name) {
		if !hasRecord(wildcard) {
			continue
		}
		for ; strings.HasSuffix(name, wildcard[1:]); _, name, _ = strings.Cut(name, ".") {
			if !hasRecord(name) {
				return &Hiding{name, wildcard}
			}
		}
		break
	}
	return nil
}

// String returns a sentence about the deeper hostname, with the cure.
func (h Hiding) String() string {
	return fmt.Sprintf("its record keeps %s from answering for %s and the names below that: if clients use them, add "+
		"%[2]s and *.%[2]s to the wildcard's route", h.wildcard, h.name)
}
