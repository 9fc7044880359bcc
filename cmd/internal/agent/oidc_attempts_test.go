// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"fmt"
	"strings"
	"testing"
)

func TestEachTabReturnsToItsPage(t *testing.T) {
	runLogin(t, "", dialect{}, func(r *loginRig) {
		var callbacks []string
		for i := range 20 {
			callbacks = append(callbacks, r.callback(fmt.Sprint("/", i)))
		}
		for i, callback := range callbacks {
			if x := r.browse(callback, asPage); !x.isStaff() || x.path != fmt.Sprint("/", i) {
				r.Errorf("tab %d gets %d at %s", i, x.status, x.path)
			}
		}
	})
}

func TestLoginReturnsToALongURL(t *testing.T) {
	long := func(path string, size int) string { return path + "?" + strings.Repeat("&", size-len(path)-1) }
	for size, want := range map[int]int{2000: 2000, 2001: 2001, 8192: 8192, 8193: len("/app")} {
		runLogin(t, fmt.Sprint(size), dialect{}, func(r *loginRig) {
			path := long("/app", size)
			if x := r.browse(path, asPage); !x.isStaff() || x.path != path[:want] || len(r.cookies) != 1 {
				r.Errorf("got %d at a path of %d bytes, and %d cookies", x.status, len(x.path), len(r.cookies))
			}
			clear(r.cookies)
			for range 30 {
				r.callback(path)
			}
			if n := len(fmt.Sprint(r.cookies)); n > 36<<10 {
				r.Errorf("30 tabs have %d bytes of cookies", n)
			}
		})
	}
	runLogin(t, "two tabs", dialect{}, func(r *loginRig) {
		first, second := r.callback(long("/1", 3000)), r.callback(long("/2", 3000))
		if a, b := r.browse(first, asPage).path, r.browse(second, asPage).path; a != "/1" || b != long("/2", 3000) {
			r.Errorf("the tabs return to %.20s and %.20s", a, b)
		}
	})
}
