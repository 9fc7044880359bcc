#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Makes the external-dns of external-dns.yaml the owner of DNS records that exist already. It writes only their
# ownership records, so no hostname stops resolving. See deploy/docs/external-dns.md.
set -euf
if [ $# -lt 2 ]; then
	echo "usage: take-over.sh CONTEXT [--existing=TYPE,...] HOSTNAME... | take-over.sh CONTEXT --all" >&2
	exit 64
fi
context=$1 namespace=fleetgate-system label=fleetgate.io/take-over
shift
existing=
case $1 in --existing=*) existing=${1#*=} && shift ;; esac
if [ $# = 0 ] || ! printf '%s\n' "$existing" | grep -Eqx '|own|CNAME|A|AAAA|A,AAAA'; then
	echo "give --existing as A, AAAA, A,AAAA, CNAME or own, and then the hostnames" >&2
	exit 64
fi
kube() { kubectl --context "$context" -n $namespace "$@"; }

if [ "$(kube get deployment external-dns -o 'jsonpath={.spec.replicas}')" = 0 ]; then
	echo "external-dns does not run in $context: use the context of the leader's cluster, which fleetgate status names" >&2
	exit 1
fi
owner=$(kube get configmap external-dns -o 'jsonpath={.data.owner}')
provider=$(kube get secret external-dns -o 'go-template={{.data.EXTERNAL_DNS_PROVIDER | base64decode}}')
selector=fleetgate.io/dns=true
if [ "$*" = --all ]; then
	kube get dnsendpoints -l fleetgate.io/borrows-wildcard=true -o \
		'jsonpath={range .items[*]}{.spec.endpoints[0].dnsName}{" is skipped: a wildcard serves it\n"}{end}' >&2
	selector="$selector,fleetgate.io/borrows-wildcard!=true"
fi
records=$(kube get dnsendpoints -l "$selector" -o \
	'jsonpath={range .items[*].spec.endpoints[*]}{.dnsName} {.recordType} {.setIdentifier} {.providerSpecific}{"\n"}{end}')

# The ownership records have the form that external-dns itself gives them. A DNSEndpoint holds at most 1,000 records.
manifests=$(printf '%s\n' "$records" | awk -v owner="$owner" -v provider="$provider" -v label=$label \
	-v hostnames="$*" -v existing="$existing" '
	function own(type, set) {
		if (owned[type, name, set]++) return
		if (count++ % 1000 == 0) {
			print "---\napiVersion: externaldns.k8s.io/v1alpha1\nkind: DNSEndpoint"
			print "metadata: {generateName: take-over-, labels: {" label ": \"true\"}}\nspec:\n  endpoints:"
		}
		print "  - dnsName: _fleetgate-" type "." name "\n    recordType: TXT"
		print "    targets: [\"\\\"heritage=external-dns,external-dns/owner=" owner "\\\"\"]"
		if (set != "") print "    setIdentifier: \"" set "\"\n    providerSpecific: " $4
	}
	BEGIN { for (i = split(hostnames, list, " "); i > 0; i--) found[list[i]] = 0 }
	NF > 0 && (hostnames == "--all" || $1 in found) {
		found[hostnames == "--all" ? hostnames : $1] = 1
		name = $1
		sub(/^\*/, "_wildcard", name)
		# Route 53 refuses weighted and latency records while any simple one of that name and type is left, also an
		# ownership record. So exactly the types that exist must be owned, and external-dns then replaces them at once.
		if (existing != "" && existing != "own") {
			for (i = split(tolower(existing), list, ","); i > 0; i--) own(list[i], "")
			next
		}
		if (NF > 2 && existing == "" && hostnames != "--all") unclear = $1
		own(tolower($2), $3)
		# For the name of a load balancer, Route 53 has an A and an AAAA alias in place of the CNAME.
		if ($2 == "CNAME" && provider == "aws") { own("a", $3); own("aaaa", $3) }
	}
	END {
		if (unclear != "") {
			print unclear " gets weighted or latency records: name the types of its present records, as in " \
				"--existing=A, or add --existing=own if they came from its DNSEndpoint" | "cat >&2"
			exit 1
		}
		for (name in found) if (!found[name]) missing = missing " " name
		if (missing == "") exit
		print "Fleetgate has no DNSEndpoint for" missing ": see fleetgate status" | "cat >&2"
		exit 1
	}')

trap 'kube delete dnsendpoints -l $label' EXIT
printf '%s\n' "$manifests" | kube create -f -
# A second external-dns runs once in the pod of the first, and so has its provider and credentials.
kube exec deployment/external-dns -- /ko-app/external-dns --once --source=crd --namespace=$namespace \
	--label-filter=$label --registry=noop --managed-record-types=TXT --policy=upsert-only --metrics-address=127.0.0.1:0
