// SPDX-License-Identifier: Apache-2.0

package policytest

import (
	"strings"
	"testing"

	"github.com/fleetgate/fleetgate/translate/format"
)

func TestLoginParametersAndLongURL(t *testing.T) {
	t.Parallel()
	p := startIdentityProvider(t)
	with := func(name, parameters string) string {
		return protected(name, p.login("loginParameters: {"+parameters+"}"))
	}
	o := providerAgent(&p.ahead, nil)
	o.compiler = atLevel(format.LoginParameters - 1).compiler
	r := start(t, p.objects()+with("a", "prompt: consent, hint: '100%&state=x'")+with("own", "Redirect_URI: x")+
		with("name", "'scope[]': x")+with("long", "a: "+strings.Repeat("x", 2048)), o)
	r.answers("500", "GET a.example/", asBrowser)
	r.commit(r.compiler.SetLevel(format.LoginParameters))
	r.becomes("302|&prompt=consent&|&hint=100%25%26state%3Dx&", "GET a.example/", asBrowser)
	for _, host := range []string{"own", "name", "long"} {
		r.answers("500", "GET "+host+".example/", asBrowser)
	}
	path := "/dashboard?" + strings.Repeat("a=b&", 2000)
	(&browser{rig: r, provider: p}).visits("200|GET "+path+"\n", "http://a.example"+path)
}
