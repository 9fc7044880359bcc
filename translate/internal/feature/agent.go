package feature

import (
	"encoding/json"

	"github.com/fleetgate/fleetgate/translate/envoy"
)

// askAgent adds a stage in which one of the agent's checkers decides. credentials is a result of Seal, or "". The
// checker gets the settings as JSON, and the named headers of the request.
func (g *Guard) askAgent(check, credentials string, settings any, headers ...string) error {
	text, err := json.Marshal(settings)
	if err != nil {
		return err
	}
	filter, err := envoy.AskAgent(envoy.Question{Check: check, Credentials: credentials, Settings: text}, headers...)
	if err != nil {
		return err
	}
	g.await(filter)
	return nil
}
