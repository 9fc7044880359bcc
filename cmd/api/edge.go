package api

import (
	"strings"
	"time"
)

// EdgeReplica is the state that an edge replica reports about itself.
type EdgeReplica struct {
	Cluster   string `json:"cluster"`
	Group     string `json:"group"` // host:port at which the edge replica reaches the control plane
	Connected bool   `json:"connected"`
	Trouble   string `json:"trouble,omitempty"` // why it is not connected
	Ready     bool   `json:"ready"`             // it has a copy of the configuration, however old
	// Current is when the control plane last confirmed that the edge replica's configuration is up to date. Zero means
	// unknown.
	Current  time.Time `json:"current,omitzero"`
	Gateways int       `json:"gateways"` // number of Gateways in its copy of the configuration
	Routes   int       `json:"routes"`
	Problems []string  `json:"problems,omitempty"` // failures to read the endpoints of its cluster
	// HomeAddresses are the home cluster's addresses in DNS, unless voters in other clusters would withdraw them.
	HomeAddresses []string `json:"homeAddresses,omitempty"`
}

// needsHome adds a notice about a member cluster that has neither edge replicas nor a voter.
func (s *summary) needsHome(cluster string, r Registration) {
	if !r.NeedsHome || r.Removing {
		return
	}
	command := "fleetgate cluster add CONTEXT --name " + cluster + " --edge"
	if r.Origin != "" {
		command = "fleetgate cluster edge " + cluster + " | kubectl --context CONTEXT apply -f -"
	}
	s.Notices = append(s.Notices, s.line("", "member cluster %s has no working edge replicas and no voter, so its Envoys "+
		"cannot start or follow pods without the home cluster: run %s", cluster, command))
}

// summarizeEdge returns the local status of an edge replica.
func summarizeEdge(v View) *summary {
	e := v.Edge
	s := &summary{Status: Status{APIVersion: Version, Kind: "Status", Index: v.Index, Knowledge: v.Knowledge, Edge: e,
		Findings: []string{}, Proxies: v.Totals().Proxies}}
	s.failures(v)
	s.addObjects()
	s.moreFailures(v)
	if !e.Ready {
		s.find("", "this edge replica has not received its configuration yet")
	}
	if !e.Connected {
		s.find("", "this edge replica is not connected to the group at %s%s: it serves its copy and follows the pods of "+
			"its cluster, and other changes wait", e.Group, inParentheses(e.Trouble))
		s.mayEnd(brief("group"))
	}
	if !e.Connected && len(e.HomeAddresses) > 0 {
		s.Notices = append(s.Notices, s.line("", "no DNS record changes without the home cluster: if it is lost, remove "+
			"%s from the records at your DNS provider", strings.Join(e.HomeAddresses, ", ")))
	}
	for _, p := range e.Problems {
		s.find("", "%s", p)
	}
	s.proxies(v)
	s.unexamined(v)
	s.Healthy = len(s.Findings) == 0
	return s
}
