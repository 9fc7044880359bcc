// SPDX-License-Identifier: Apache-2.0

package prometheus

import (
	"strings"
	"testing"
)

func TestQuery(t *testing.T) {
	s := Start(t, "")
	if got := s.Await(t, `label_replace(vector(2), "a", "b", "", "")`); got[0].Value != 2 || got[0].Metric["a"] != "b" {
		t.Errorf("got %v", got)
	}
	if got, err := s.Query("missing"); len(got) > 0 || err != nil {
		t.Errorf("a metric that does not exist has %v, %v", got, err)
	}
	if _, err := s.Query("sum("); err == nil || !strings.Contains(err.Error(), "parse error") {
		t.Errorf("an invalid expression has the error %v", err)
	}
}
