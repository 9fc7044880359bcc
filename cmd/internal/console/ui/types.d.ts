// The parts of the admin API's answers that the console reads. Packages api, hostview and policyview define them.

export type Count = { good: number; total: number };
export type Tally = { errors: number; warnings: number };
export type Ref = { cluster?: string; kind: string; namespace?: string; name: string };
export type Condition = {
  type: string;
  status: string;
  reason: string;
  message: string;
  severity?: string;
  code?: string;
};
export type Difference = { type?: string; path?: string; text: string; old?: string; new?: string };

export type Finding = {
  severity: "Error" | "Warning";
  subject: Ref;
  reason: string;
  message: string;
  graph?: Ref;
  hostnames?: string[];
};
export type GatewaySummary = Tally & { namespace: string; name: string; routes: number; proxies: Count };
export type ClusterSummary = Tally & {
  name: string;
  state: string;
  drained?: number;
  severity?: string;
  proxies: Count;
  gateways: GatewaySummary[];
  moreGateways?: number;
};
export type Overview = Tally & {
  index: number;
  leader: string;
  notice?: string;
  edgeReplica?: { cluster: string; connected: boolean; current?: string };
  clusterCount: Count;
  gateways: Count;
  routes: Count;
  proxies: Count;
  replicas: Count;
  findings: Finding[];
  moreFindings?: number;
  unchecked?: number;
  clusters: ClusterSummary[];
  moreClusters?: number;
};

export type Hit = Ref & { hostname: string; match: string; gateways?: string[]; finding?: Finding };
export type SearchResult = { hits: Hit[]; more?: number };

export type Policy = Ref & {
  target: string;
  owner?: Ref;
  settings?: { field: string; value: string; overriddenBy?: string }[];
  problem?: string;
  replacedBy?: string;
  conditions?: Condition[];
};
export type Listener = {
  name: string;
  port: number;
  protocol: string;
  hostname?: string;
  attachedRoutes: number;
  conditions: Condition[];
  certificates?: Certificate[];
};
export type Certificate = {
  secret: string;
  names: string[];
  issuer: string;
  notAfter: string;
  problem?: string;
  severity?: string;
};
export type Parent = {
  parent: string;
  conditions: Condition[];
  controller?: string;
  requests?: string;
  hostnames?: string[];
};
export type ListenerRef = { gateway: string; listener: string };
export type ProxyVersion = {
  acked: number;
  state: string;
  why?: string;
  hasSubject: boolean;
  count: number;
  proxies: string[];
};
export type Gateway = {
  cluster: string;
  namespace: string;
  name: string;
  class: string;
  addresses: string[];
  generation: number;
  where?: string;
  conditions: Condition[];
  listeners: Listener[];
  moreListeners?: number;
  failure?: Finding;
  policies?: Policy[];
  versions: ProxyVersion[];
};
export type Rule = {
  name?: string;
  matches?: string[];
  filters?: string[];
  backends?: { backend: string; percent: number }[];
  problems?: string[];
  effective?: (ListenerRef & { policies: Policy[] })[];
};
export type Route = Ref & {
  hostnames: string[];
  generation: number;
  index: number;
  where?: string;
  rolledBack?: string;
  parents: Parent[];
  failure?: Finding;
  listeners: ListenerRef[];
  rules: Rule[];
  policies?: Policy[];
};
export type Backend = Ref & {
  id: string;
  port?: number;
  endpoints: number;
  problem?: string;
  unused?: boolean;
  picker?: string;
  addresses: string[];
  policies?: Policy[];
  clusters?: { name: string; endpoints: number; percent: number }[];
};
export type Graph = {
  subject: Ref;
  found: boolean;
  index: number;
  notice?: string;
  gateways: Gateway[];
  routes: Route[];
  moreRoutes?: number;
  backends: Backend[];
  /** The console adds this from the page "traffic". */
  traffic?: Traffic;
};

export type Rate = { requests: number; errors: number };
export type Traffic = {
  proxies: Count;
  seconds: number;
  ports: Record<string, Rate>;
  backends: Record<string, Rate>;
  routes: Record<string, Rate>;
  refused?: Record<string, number>;
};

export type HostDNS = {
  state: string;
  targets?: string[];
  answer?: { targets?: string[]; error?: string };
  findings?: Finding[];
};
export type HostPage = {
  items: { hostname: string; clusters: string[]; routes: number; dns: HostDNS }[];
  continue?: string;
};
export type HostGateway = Ref & {
  drained?: number;
  matches: Count;
  reason: string;
  message: string;
  addresses: { address: string; inDNS: boolean; probe: string; unchecked?: boolean }[];
  certificates?: Certificate[];
  policies?: (Ref & { global?: boolean; reports?: boolean })[];
  rates: {
    proxies: Count;
    seconds: number;
    routes?: Rate;
    routesRefused?: number;
    backends?: Rate;
    ports?: Rate;
    gatewayRefused?: number;
  };
};
export type Host = {
  found: boolean;
  hostname: string;
  dns: HostDNS;
  gateways: HostGateway[];
  moreGateways?: number;
  differences: { match: string; worksAt: string[]; gaps: { gateways: string[]; reason: string; message: string }[] }[];
  moreDifferences?: number;
  routes: (Ref & { finding?: Finding })[];
  moreRoutes?: number;
};

export type PolicyShare = { requests: number; refused: number };
export type PolicyGateway = {
  namespace: string;
  name: string;
  state: string;
  reason?: string;
  generation: number;
  envoys: Count;
};
export type GlobalPolicy = {
  generation: number;
  mode: string;
  checks: { field: string; value: string }[] | null;
  clusterSelector: string;
  gatewaySelector: string;
  until?: string;
  emergency: boolean;
  soakSeconds: number;
  maxRefusedPercent: number;
  rollout: { state: string; wave?: string[]; waiting?: string[]; refused: PolicyShare };
  clusters: { name: string; leftOut?: string; gateways: PolicyGateway[] | null }[] | null;
};
export type PolicyDetails = {
  global?: GlobalPolicy | undefined;
  requests?: { envoys: Count; enforced: PolicyShare; reported: PolicyShare } | undefined;
};

export type CertificateUse = {
  certificate?: Certificate;
  notBefore?: string;
  findings: Finding[];
  listeners: { owner: Ref; name: string; hostname?: string; port: number; problem?: string }[];
  moreListeners?: number;
  unchecked?: number;
};

export type Outcome = {
  action: "Forward" | "Redirect" | "Respond" | "Close";
  percent: number;
  backend?: Ref & { port?: number; endpoints: number };
  status?: number;
  location?: string;
  reason?: string;
  body?: string;
  host?: string;
  path?: string;
};
export type Explanation = {
  cluster: string;
  namespace: string;
  gateway: string;
  listener?: string;
  hostname: string;
  route: string;
  routeRef?: Ref;
  others?: string[];
  outcomes?: Outcome[];
  requires?: string[];
  notes?: string[];
  failure?: Finding;
  policies?: Policy[];
};

export type Liveness = {
  state: string;
  proxies?: Count;
  time?: string;
  seconds?: number;
  stages?: { name: string; seconds: number }[];
  reason?: string;
};
export type Change = Ref & {
  index: number;
  time: string;
  action: string;
  by?: string;
  operation?: string;
  differences?: string[];
  details?: Difference[];
  live?: Liveness;
};

export type Drift = Ref & {
  same: string[];
  others: { clusters: string[]; missing?: boolean; differences?: string[]; details?: Difference[] }[];
  outdated?: Record<string, string>;
};

export type Replica = {
  id: string;
  role: string;
  admin: string;
  applied: number;
  shards: number;
  proxies: number;
  version: string;
  live: boolean;
  drained?: boolean;
  noVote?: boolean;
};
export type Shard = {
  id: number;
  cluster: string;
  from: string;
  to: string;
  owner: string;
  next?: string;
  placed?: string;
  loadPercent: number;
};
export type ListenerOwner = {
  cluster: string;
  namespace: string;
  name: string;
  gateway?: string;
  where?: string;
  conditions: Condition[];
  listeners: Listener[];
  failure?: Finding;
};
export type ListedRoute = Pick<Route, keyof Ref | "hostnames" | "parents" | "failure">;
export type ListedPolicy = Ref & { where?: string; ancestors: Parent[]; failure?: Finding };
export type View = {
  index: number;
  gateways: ListenerOwner[];
  listenerSets: ListenerOwner[];
  routes: ListedRoute[];
  policies: ListedPolicy[];
  continue?: string;
  replicas: Replica[];
  shards: Shard[];
  format?: { level: number; target: number; behind?: { kind: string; name: string; remedy: string }[] };
};

/** The answer of each page below /v1/. */
export type Pages = {
  overview: Overview;
  search: SearchResult;
  graph: Graph;
  traffic: Traffic;
  certificate: CertificateUse;
  explain: Explanation[];
  history: Change[];
  drift: Drift[];
  view: View;
  hosts: HostPage;
  host: Host;
  policy: PolicyDetails;
};

export type Parameters = Record<string, string | string[] | undefined>;

/** What a view of the console is made from. */
export type Context = {
  params: URLSearchParams;
  overview: Promise<Overview>;
  get: <P extends keyof Pages>(page: P, parameters?: Parameters) => Promise<Pages[P]>;
  /** Replaces what the view has returned, for a part that arrives later. */
  amend: (content: Child) => void;
};

export type Child = Node | string | number | false | null | undefined | Child[];
export type Tone = "good" | "warn" | "bad" | "plain";
