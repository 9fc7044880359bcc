// SPDX-License-Identifier: Apache-2.0

package report

import (
	"fmt"
	"math"
	"strings"

	"github.com/fleetgate/fleetgate/loadtest/result"
)

// multiple is a multiple of a unit, with its name in reports.
type multiple struct {
	scale float64
	name  string
}

var multiples = map[result.Unit][]multiple{
	result.Seconds:    {{1, " s"}, {1e-3, " ms"}, {1e-6, " µs"}},
	result.CPUSeconds: {{1, " s"}, {1e-3, " ms"}, {1e-6, " µs"}},
	result.Bytes:      {{1 << 30, " GiB"}, {1 << 20, " MiB"}, {1 << 10, " KiB"}, {1, " B"}},
	result.Cores:      {{1, " cores"}},
	result.Rate:       {{1, "/s"}},
	result.Count:      {{1, ""}},
}

// scale returns the multiple in which a value is easy to read.
func scale(v float64, unit result.Unit) multiple {
	all := multiples[unit]
	for _, m := range all {
		if math.Abs(v) >= m.scale {
			return m
		}
	}
	if v == 0 && unit != result.Bytes {
		return all[0]
	}
	return all[len(all)-1]
}

// format returns a value with its unit: 14.2 ms.
func format(v float64, unit result.Unit) string {
	m := scale(v, unit)
	return digits(v/m.scale) + m.name
}

// digits returns a value with three significant digits, or with all digits before the decimal point if there are more.
func digits(v float64) string {
	if math.Abs(v) >= 999.5 {
		return thousands(v)
	}
	return fmt.Sprintf("%.3g", v)
}

// thousands returns a whole number with commas between groups of three digits.
func thousands(v float64) string {
	s := fmt.Sprintf("%.0f", v)
	for i := len(s) - 3; i > len(s)-len(strings.TrimPrefix(s, "-")); i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// times returns a ratio as text: 4.2x.
func times(ratio float64) string {
	if ratio > 1 && ratio < 1.1 || ratio >= 99.5 {
		return digits(ratio) + "x" // neither "1x", which would hide the difference, nor "1e+02x"
	}
	return fmt.Sprintf("%.2gx", ratio)
}
