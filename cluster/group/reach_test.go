// SPDX-License-Identifier: Apache-2.0

package group

import (
	"strings"
	"testing"
)

func TestReachableSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		voters int
		reach  []string // a voter, and then the other voters that it can call; the leader is L
		want   string
	}{
		"all can call the leader":                  {3, []string{"abL", "baL"}, ""},
		"one follower cannot":                      {3, []string{"ab", "baL"}, ""},
		"the other one runs an earlier release":    {3, []string{"ab"}, ""},
		"the followers cannot call each other":     {3, []string{"a", "b"}, ""},
		"one cannot call the other":                {3, []string{"ab", "b"}, ""},
		"the only follower needs the leader":       {2, []string{"a"}, ""},
		"two of five cannot call the leader":       {5, []string{"abcd", "bacd", "cabdL", "dabcL"}, ""},
		"only one of five is linked to a majority": {5, []string{"ab", "bac", "cb"}, "b"},
	} {
		reach := map[string][]string{}
		for _, voters := range c.reach {
			reach[voters[:1]] = strings.Split(voters, "")
		}
		if got := reachableSuccessor("L", c.voters, reach); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
