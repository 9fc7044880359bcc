// SPDX-License-Identifier: Apache-2.0

package dns

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/fleetgate/fleetgate/cmd/replica/internal/dns/endpoint"
)

// route53Regions lists the regions that a latency record may have (ResourceRecordSetRegion in Route 53's API). With any
// other region, Route 53 rejects every change to the hostname, including failovers.
var route53Regions = strings.Fields(`af-south-1 ap-east-1 ap-east-2 ap-northeast-1 ap-northeast-2 ap-northeast-3
	ap-south-1 ap-south-2 ap-southeast-1 ap-southeast-2 ap-southeast-3 ap-southeast-4 ap-southeast-5 ap-southeast-6
	ap-southeast-7 ca-central-1 ca-west-1 cn-north-1 cn-northwest-1 eu-central-1 eu-central-2 eu-north-1 eu-south-1
	eu-south-2 eu-west-1 eu-west-2 eu-west-3 eusc-de-east-1 il-central-1 me-central-1 me-south-1 mx-central-1 sa-east-1
	us-east-1 us-east-2 us-gov-east-1 us-gov-west-1 us-west-1 us-west-2`)

// regionOf returns the region of a Gateway's latency records. It returns "" if latency records are off, or if the
// Gateway's cluster has no valid region.
func (t *table) regionOf(fleet string) string {
	if label := t.gateway(fleet).regionLabel; t.regional && slices.Contains(route53Regions, label) {
		return label
	}
	return ""
}

// regionsOfAll returns the region of each of the given Gateways, or nil if one has none. Route 53 allows only one
// routing policy for a name, so all Gateways then get weighted records.
func (t *table) regionsOfAll(gateways map[string][]string) map[string]string {
	if !t.regional {
		return nil
	}
	out := make(map[string]string, len(gateways))
	for fleet := range gateways {
		out[fleet] = t.regionOf(fleet)
		if out[fleet] == "" {
			return nil
		}
	}
	return out
}

// route53Routing returns the set identifier and the routing policy of a Gateway's records. Route 53 takes only one
// latency record for a region, so the Gateways of a region share it.
func route53Routing(fleet, region string, drainedPercent int) (set string, policy endpoint.Property) {
	if region != "" {
		return region, endpoint.Property{Name: "aws/region", Value: region}
	}
	const maxSetLength = 128
	if len(fleet) > maxSetLength {
		fleet = fmt.Sprintf("%s-%x", fleet[:63], sha256.Sum256([]byte(fleet)))
	}
	// Give a fully drained fleet the full weight, not zero: such a fleet is published only if clients still need it.
	return fleet, endpoint.Property{Name: "aws/weight", Value: strconv.Itoa(cmp.Or(100-drainedPercent, 100))}
}

// avoidMixedAliases keeps all records as CNAMEs if only some of them point to AWS. Otherwise external-dns would turn
// those into A and AAAA aliases, which Route 53 rejects beside a CNAME.
func avoidMixedAliases(records []endpoint.Record) {
	isCNAME := func(r endpoint.Record) bool { return r.Type == typeCNAME && !isAWSName(r.Targets[0]) }
	if !slices.ContainsFunc(records, isCNAME) {
		return
	}
	for i, r := range records {
		if isAWSName(r.Targets[0]) {
			records[i].Properties = append(r.Properties, endpoint.Property{Name: "alias", Value: "false"})
		}
	}
}

func isAWSName(target string) bool {
	return slices.ContainsFunc([]string{".amazonaws.com", ".amazonaws.com.cn", ".awsglobalaccelerator.com",
		".cloudfront.net"}, func(suffix string) bool { return strings.HasSuffix(target, suffix) })
}

// regionNotes names the Gateways of a hostname that cannot have latency records. It includes Gateways that are not in
// DNS, because a failover may publish them.
func (t *table) regionNotes(all []candidate) (out []note) {
	for _, c := range all {
		if !t.regional || c.region != "" {
			continue
		}
		lack := "has no region"
		if label := t.gateway(c.fleet).regionLabel; label != "" {
			lack = fmt.Sprintf("has the region %q, which is not known as one of Route 53", label)
		}
		out = append(out, newNote(false, "NoRegion", c.fleet, "the cluster of Gateway %s %s, so all clients are spread "+
			"by weight while that Gateway is in DNS: run fleetgate cluster label %s %s=REGION with the nearest AWS "+
			"region, such as eu-west-1", c.fleet, lack, clusterOf(c.fleet), corev1.LabelTopologyRegion))
	}
	return out
}
