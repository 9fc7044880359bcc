// Package upgradecheck lists the objects whose requests are handled differently once an upgrade is finished. A fix that
// changes the responses of a running installation takes effect only at a new format level. Each such fix has an entry
// in behaviourChanges, so that operators can prepare the affected objects first.
//
// The exceptions are fixes that only close an open route or end a crash.
package upgradecheck

import (
	"github.com/fleetgate/fleetgate/translate/assemble"
	"github.com/fleetgate/fleetgate/translate/format"
	"github.com/fleetgate/fleetgate/translate/record"
)

// behaviourChange describes a change in how requests are handled, which takes effect at a format level.
type behaviourChange struct {
	level       int    // the format level from which the change applies
	description string // what changes and how to prepare, in whole sentences
	// affects reports whether this behaviour change affects an object. value is the object's decoded record: a
	// *record.Route, *record.Gateway, *record.ListenerSet or *record.Policy. The function is called for every record of
	// these types, so it should usually be cheap.
	affects func(all recordSource, k record.Key, value any) bool
}

// otherSpellings describes the one change that also names the affected matches of a route.
const otherSpellings = "Other spellings of these protected paths, such as /Admin, /admin;x or an exact path with a " +
	"final slash, get 400 in place of a weaker rule. So does a path that a listed regular expression matches only " +
	"because of a ;parameter or %2F, and any path of these hostnames with a segment such as ..%2F, or with %2F in a " +
	";parameter. If clients need another spelling, give it a match of its own first."

// behaviourChanges lists the changes in the order of their levels.
var behaviourChanges = []behaviourChange{
	{format.NamedAuthHeaders, "An ExternalAuth filter of the protocol HTTP whose allowedResponseHeaders is empty " +
		"copies no header of the server's answer any more. If a client sends a header of such a name, such as " +
		"X-User, its own value then reaches the backend. List the headers that the backend relies on in " +
		"http.allowedResponseHeaders first.", headerPredicate(listsNoHeaders).matchesObject},
	{format.NamedAuthHeaders, "An ExternalAuth filter that copies Authority, Proxy-Authenticate or " +
		"Proxy-Authorization is refused, and its requests get 500. Remove these names from the filter first.",
		headerPredicate(listsForbiddenHeader).matchesObject},
	{format.Servers, "A TrafficPolicy's hash by Address, or by a cookie with a lifetime, no longer applies to " +
		"servers of forward authentication, where it never told clients apart. If such a server keeps sessions in " +
		"memory, give it a hash by its own cookie first.",
		func(all recordSource, k record.Key, _ any) bool { return all.assembled.WithheldOnceStrict(k) }},
	{format.SharedPorts, "The address lists of a namespace's TLSRoutes may count as 10,000 ranges on one port of " +
		"another namespace's Gateway, and the routes beyond that deny all connections. An allowed range counts as " +
		"its prefix length, for each hostname. Use fewer or wider ranges, or fewer hostnames first.",
		exceedsAddressRangeLimit},
	{format.SharedPorts, "A TLS listener of a ListenerSet no longer switches HTTP/3 off for the HTTPS listeners of " +
		"its port. If they are to stay without it, set http3.disabled in the EnvoyFleet first.", disablesHTTP3},
	{format.RedirectFirst, "On a listener without TLS, a rule that only redirects to HTTPS answers before an " +
		"AccessPolicy with authentication, and before that policy's other checks. Nothing needs to be prepared.",
		affectsIfPredicted(func(f assemble.Foreseen) bool { return f.RedirectsFirst })},
	{format.SharedPorts, "A port that only ListenerSets use, with different protocols, goes to the protocol " +
		"of most namespaces, or else to its customary one. These ListenerSets then lose it. Give them another port, " +
		"or give the Gateway a listener of its own there.",
		affectsIfPredicted(func(f assemble.Foreseen) bool { return f.LosesPort })},
	{format.Claims, "A listener that is not accepted keeps its hostname, which another listener serves today. Correct " +
		"or remove it first.", affectsIfPredicted(func(f assemble.Foreseen) bool { return f.KeepsHostname })},
	{format.Claims, "If a parentRef of a route leads to no listener, the requests that the route restricts are " +
		"refused on the other listeners of that parent. Correct or remove the parentRef first.",
		affectsIfPredicted(func(f assemble.Foreseen) bool { return f.ClaimsRequests })},
	{format.Claims, "If an AccessPolicy names a rule or a ListenerSet's listener that does not exist, the other " +
		"parts of that object deny all requests, unless they have a policy of their own. Correct its sectionName, or " +
		"remove that target first.", targetsMissingSection},
	{format.SkippedCredentials, "An AccessPolicy that denies all requests because one line of its htpasswd file or " +
		"one of its API keys is unusable then allows the other users of that Secret. If its targets are to keep " +
		"denying all requests, remove these users first. A policy whose whole Secret or other data is unusable is " +
		"listed too, and keeps denying all requests.", hasUnusableCredential},
	{format.AccessRules, "The claim aud of a token must equal one of jwt.audiences, also in its scheme and its final " +
		"slash. List the value that the tokens have first." + extraFilterSlotNote, hasJWTField("audiences")},
	{format.AccessRules, "A header of jwt.claimHeaders is left out if its claim is a number of 2^53 or more, which " +
		"was rounded. Let the issuer send such claims as strings first." + extraFilterSlotNote,
		hasJWTField("claimHeaders")},
	{format.AccessRules, "In the header Authorization, jwt also takes the prefix of a token in lower case, in upper " +
		"case and capitalized, as in bearer. A valid token that is sent like this got 401, and then passes. Nothing " +
		"needs to be prepared.", readsPrefixedJWTFromAuthorization},
	{format.CarefulCompression, "Responses with a digest or without a content type are no longer compressed, and " +
		"Zstd takes only responses that declare a length. If a policy lists only Zstd, add Gzip or Brotli for the " +
		"other responses first.", enablesTrafficSetting("compression")},
	{format.AskingAgain, "An authorization server that does not answer is asked again, up to twice. Nothing needs to " +
		"be prepared, unless it counts each auth check.", usesAuthServer},
	{format.JoinedLines, "If an authorization server sends a header in several lines, the backend gets all values, " +
		"joined by commas, and not only the last. Check that the backend expects them first.", usesAuthServer},
	{format.SparingLogins, "A response gets no error page if authentication adds a cookie to it, or if it has " +
		"several lines of WWW-Authenticate. A page keeps Location. Nothing needs to be " +
		"prepared.", enablesTrafficSetting("errorPages")},
	{format.SplittingByKey, "The weights of a rule divide the keys of ConsistentHash, and no longer its requests. " +
		"With few keys, the shares of the backends then differ from their weights. Nothing needs to be prepared.",
		hasPartlyEffectiveField(record.FieldLoadBalancing)},
	{format.ChecksOverTLS, "Health checks of the types HTTP and GRPC use TLS if a route passes TLS through to the " +
		"backend. Endpoints that fail them then get no traffic, so verify their path and host first.",
		hasL7HealthCheckOnL4Route},
	{format.CORSOfAnswers, "CORS applies to rules with RequestRedirect or directResponse: preflights get 200, and " +
		"the allowed origins can read the answer. Remove the filter first if they must not.",
		hasPartlyEffectiveField("CORS")},
	{format.IgnoredUpgrades, "A listener without a policy for upgrades serves requests that offer SPDY, DERP or " +
		"Tailscale, in place of 403. Its connections then drain once. Choose a time at which WebSockets may end.",
		mayIgnoreHTTPUpgrades},
	{format.Overflowing, "If fewer than half of the pods of an imported Service are ready in the Gateway's cluster, " +
		"other clusters take a part of its requests, and not only once none is ready. Check that the Envoys can " +
		"reach the pods of these clusters first.", importsService},
	{format.GlobalPolicies, "Every HTTP and HTTPS listener gains the filter that runs global policies. Its connections " +
		"then drain once. Choose a time at which WebSockets may end.", mayServeHTTP},
	{format.GlobalPolicies, "AccessPolicies are compiled to other filters. An object with such a policy whose last " +
		"good version is served in place of the newest one may then deny all requests. Correct it first.",
		servesLastGoodWithPolicy},
	{format.ClientAddresses, "A Gateway whose parameters are invalid, and that has kept no valid ones, gets the " +
		"valid fields of its EnvoyFleets, such as proxyProtocol. Correct its parameters first.",
		lacksValidParameters},
	{format.ClientAddresses, "The Service of these Gateways may hide the addresses of clients. An AccessPolicy that " +
		"checks or counts addresses there runs as before, but is no longer Programmed, so fleetgate wait fails for " +
		"it. If you have one, set service.externalTrafficPolicy to Local, proxyProtocol or clientIPDetection in the " +
		"EnvoyFleet first.", hidesClientAddresses},
	{format.ClientAddresses, "A change of trustedCIDRs also drains the connections from other addresses. The " +
		"connections drain once now. Choose a time at which their WebSockets may end.", hasTrustedCIDRs},
	{format.RelayedChecks, "The checks of ExternalAuth filters take another path through Envoy, which the Envoys of " +
		"earlier releases lack: there they get 403. Replace all Envoys first, and do not use --force. An object " +
		"whose last good version is served may deny all requests, so correct that too.", usesAuthServer},
	{format.UnloggedQueries, "Access logs and spans leave out the queries of a host whose AccessPolicy reads " +
		"credentials from the query, and the authorization code of an OIDC login. The connections of a Gateway that " +
		"logs or traces then drain once. Choose a time at which WebSockets may end.", mayLogOrTrace},
	{format.NamedRefusals, "The filters of AccessPolicies get names for the access log. An object with such a policy " +
		"whose last good version is served in place of the newest one may then deny all requests. Correct it first.",
		servesLastGoodWithPolicy},
	{format.NamedRefusals, "Policies take more room in each match, so these routes may exceed the size limit and " +
		"answer 500. Split them, or check them with fleetgate translate, first.", mayOutgrowRecord},
	{format.Challenges, "The 401 of oidc or forward asks for the policy's password, and a bearer value that is no " +
		"token of its jwt leaves the request to the session. Nothing needs to be prepared.", mixesSessionAndHeaderAuth},
	{format.RequestBudgets, "A route is not served where the regular expressions of its namespace could cost a " +
		"request more than 256 scans, or where its namespace has too many copies of AccessPolicies on another's " +
		"Gateway. Use fewer or simpler expressions, or fewer matches and hostnames first.", exceedsNamespaceBudgets},
	{format.RequestBudgets, "An AccessPolicy whose matches could cost a request more than 100 scans of a path or " +
		"header is invalid, so its targets deny all requests. Give it fewer conditions first.", exceedsScanLimit},
	{format.UnsentRetries, "TCP and TLS listeners try another endpoint if one refuses a connection, and UDP listeners " +
		"take datagrams above 1,500 bytes. Their connections and sessions end once. Choose a time at which they may. " +
		"On TCP and TLS listeners, outlierDetection no longer ejects a backend without pods: give it the weight 0.",
		hasL4Listener},
	{format.EverydayTraffic, "If HTTPS listeners of a port share a certificate, only the first sends Alt-Svc, so " +
		"browsers reach the others over TCP. Nothing needs to be prepared.", enablesHTTP3},
	{format.EverydayTraffic, "A wildcard in subjectAltNames also accepts certificates for the names below it. If only " +
		"the wildcard certificate may pass, name one host in its place first.", verifiesWildcard},
	{format.TenantServers, "A rule with the picker of a pool and a processor whose response is Headers answers 500, " +
		"since it loses bodies. Choose another mode first. Routes with other modes are listed too, and need nothing.",
		hasPickerAndProcessor},
	{format.TenantServers, "An AccessPolicy that denies or limits by a header is no longer Programmed if another " +
		"policy copies a claim there that may be a list. If you have one, move its match to that policy first.",
		copiesClaims},
	{format.HiddenCredentials, "A valid password or API key is also removed from requests that need no " +
		"authentication. Behind a listener's policy, the routes of other namespaces no longer match its credentials " +
		"by regular expression, nor hash them. If something relies on that, let the policy forward them first.",
		hidesCredentials},
	{format.SeveralEntrances, "Other clusters use every east-west Gateway of a cluster that is Programmed, and no " +
		"longer only one. Delete those that must get no requests first.", isOneOfSeveralEastWestGateways},
	{format.ProtectedPaths, otherSpellings,
		affectsIfPredicted(func(f assemble.Foreseen) bool { return f.RefusedSpellings != "" })},
	{format.ListedNamespaces, "Once a GatewayClass of a cluster has allowed.namespaces, only the listed namespaces can " +
		"have default Gateways there. These Gateways then get only the routes that name them, which may be less " +
		"protected. Add their namespaces to the list first.", isUnlistedDefaultGateway},
	{format.ListedNamespaces, "A Gateway with processorNamespaces no longer connects to the hostnames of XBackends of " +
		"other namespaces, so their requests fail. Add the namespaces of these XBackends to the list first.",
		isUnlistedHostname},
	{format.ConnectionBrakes, "The next rollout of a global policy with addresses also goes back if it refuses too many " +
		"TCP and TLS connections. Those of a blocked client that reconnects, or of a load balancer's health checks, " +
		"count too. Give such a version maxRefusedPercent: 100.", isGlobalWithAddresses},
	{format.PodNetworks, "A ServiceImport no longer connects directly to the pods of a cluster if one of them has an " +
		"address in the pod ranges of the Gateway's cluster. If these ranges overlap, as those of a virtual cluster " +
		"and its host do, give the exporting cluster an east-west Gateway first. Other imports need nothing.",
		importsService},
	{format.ProbedWebSockets, "Proxies open a connection every 2 s to each pod of a ServiceImport whose appProtocol " +
		"declares WebSockets, and avoid a lost cluster after up to 4 s in place of 1 s. Closed WebSockets no longer " +
		"move requests to other clusters. Nothing needs to be prepared.", importsWebSockets},
}
