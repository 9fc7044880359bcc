package resource

// FlagPrefix is the statistics prefix of the RBAC filters that only pass a decision on to later filters. Proxies
// discard these statistics.
const FlagPrefix = "flag."

// ReportPrefix is the statistics prefix of an AccessPolicy in Report mode. The policy's NAMESPACE/NAME follows it.
const ReportPrefix = "report."

// GlobalPrefix is the statistics prefix of the RBAC filters that count the requests of an enforced global policy. The
// policy's NAMESPACE/NAME follows it, and then the filter's position in the policy: ".first.", ".last." or ".only.".
// Without a position, it is the prefix of the TCP proxy that counts the connections that the policy newly refuses.
const GlobalPrefix = "global."
