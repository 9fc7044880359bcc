// SPDX-License-Identifier: Apache-2.0

package feature

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/fleetgate/fleetgate/translate/format"
)

// maxLoginParametersSize limits the encoded size of loginParameters in bytes. Providers refuse long URLs.
const maxLoginParametersSize = 2048

// protocolParameters lists the parameters that the agent sets, and those that would replace them or change the flow.
// The CRD has the same list.
var protocolParameters = []string{"client_id", "client_secret", "code_challenge", "code_challenge_method", "nonce",
	"redirect_uri", "request", "request_uri", "response_mode", "response_type", "scope", "state"}

// loginParameterPattern excludes dots, spaces and brackets, with which some providers would read another name.
var loginParameterPattern = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

// encodeLoginParameters validates the loginParameters field, and returns it as a query.
func encodeLoginParameters(g *AccessPolicyCompiler, in map[string]string) (string, error) {
	query := url.Values{}
	for _, name := range slices.Sorted(maps.Keys(in)) {
		switch {
		case !g.Allows(format.LoginParameters):
			return "", fmt.Errorf("loginParameters needs format level %d: run `fleetgate upgrade finish`",
				format.LoginParameters)
		case !loginParameterPattern.MatchString(name):
			return "", fmt.Errorf("loginParameters: %.64q is no valid name: use letters, digits, _ and -", name)
		case slices.Contains(protocolParameters, strings.ToLower(name)):
			return "", fmt.Errorf("loginParameters: %s belongs to the protocol: remove it", name)
		}
		query.Set(name, in[name])
	}
	text := query.Encode()
	if len(text) > maxLoginParametersSize {
		return "", fmt.Errorf("loginParameters take more than %d bytes in a URL: shorten them", maxLoginParametersSize)
	}
	return text, nil
}
