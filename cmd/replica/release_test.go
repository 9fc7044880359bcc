package replica

import "testing"

// TestVoterHoldsNoClass: a voter in another cluster cannot protect the permissions of the home installation.
func TestVoterHoldsNoClass(t *testing.T) {
	for in, want := range map[string]bool{"": true, "prod-eu": false} {
		r := &replica{cfg: Config{VoterIn: in}}
		hold := r.hold()
		if may := hold == nil; may != want {
			if ok, err := hold(t.Context()); ok != want || err != nil {
				t.Errorf("a voter in %q may add finalizers: %t (%v), want %t", in, ok, err, want)
			}
		}
	}
}
