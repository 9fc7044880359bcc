# For each section of the manual that has a shell block: the test that runs its commands, or "not run: REASON".
# "*" stands for all sections of a page. Whether run or not, command lines are parsed and make targets looked up.

README.md:
  "# Fleetgate": TestReadmeOnALaptop
  "## Install it": "not run: it needs a registry; TestPagesFromInstallToUninstall runs the same helm command"
  "## Test it": "not run: it is the command that runs these tests"

deploy/conformance/README.md:
  "# Results of the Gateway API's conformance suite": "not run: each takes minutes; TestConformance runs the same suite"
  "## On any other cluster, such as kind": "not run: it needs a cluster whose load balancers this machine can reach"

deploy/docs/admin-api.md:
  "# Admin API": TestReadmeOnALaptop

deploy/docs/index.md:
  "# Fleetgate": "not run: TestReadmeOnALaptop runs the same commands from the README"

deploy/docs/history.md:
  "## Why a request goes where it goes": TestMoreExamples
  "## What changed": TestMoreExamples
  "## Take a change back": TestMoreExamples
  "## Are all clusters the same?": TestMoreExamples

deploy/docs/ci.md:
  "# Validate manifests in CI": "not run: they read the user's repository; TestScripts runs the same forms"

deploy/docs/clusters.md:
  "## Prepare the clusters": TestPagesFromInstallToUninstall
  "## Add a cluster": TestPagesFromInstallToUninstall
  "## Check, pause and remove a cluster": TestPagesFromInstallToUninstall
  "## Register a cluster with a Secret": TestPagesFromInstallToUninstall

deploy/docs/commands.md:
  "*": "not run: these are the examples of --help, which name objects and clusters that do not exist"

deploy/docs/console.md:
  "## Open it": "not run: it serves until Ctrl-C; TestConsole runs it with --server"

deploy/docs/development.md:
  "## Tests": "not run: these are the commands that run the tests"
  "## The website": "not run: it downloads MkDocs; TestMeasureSearch builds the site with the same target"
  "## The manual": "not run: it rewrites the checkout; the tests that it runs check the same text without writing"

deploy/docs/drain.md:
  "# Drain a cluster": "not run: they name a cluster that does not exist; TestDrain runs the same forms"

deploy/docs/from-ingress-nginx.md:
  "*": "not run: they need a cluster with ingress-nginx; TestScripts and TestConvertReadsACluster run convert"

deploy/docs/git-registry-s3.md:
  "## Git": TestMeasureRecipes
  "## Container registry": TestMeasureRecipes

deploy/docs/global-policies.md:
  "## Block something now": TestMeasureClusters

deploy/docs/scaling.md:
  "## Spread the voters": "not run: it needs a second zone; TestMeasureHelmUpgrade replaces the volume within one"
  "## Replicas without a vote": "not run: no lab has nine pods; TestMeasureScaleOut sets voters for processes"

deploy/docs/high-availability.md:
  "## Edge replicas": TestMeasureClusters
  "## Voters in three clusters": TestMeasureVoters
  "## Move shards or drain a replica": TestReadmeOnALaptop

deploy/docs/https.md:
  "## Install Fleetgate": TestMeasureHTTPSGuide
  "## Install cert-manager": TestMeasureHTTPSGuide
  "## Create the Gateway": TestMeasureHTTPSGuide
  "## Get the certificate": TestMeasureHTTPSGuide
  "## Add the application and its login": TestMeasureHTTPSGuide
  "## Check it": TestMeasureHTTPSGuide

deploy/docs/install.md:
  "## Get the command line": "not run: it writes into the checkout; TestReadmeOnALaptop runs the same target"
  "## Build an image": "not run: it needs a registry, and minutes for two architectures; deploy/image has its tests"
  "## Install the Gateway API": TestPagesFromInstallToUninstall
  "## Check the cluster": TestPagesFromInstallToUninstall
  "## Install with Helm": TestPagesFromInstallToUninstall
  "## Create a GatewayClass": TestPagesFromInstallToUninstall
  "### Change a release": TestPagesFromInstallToUninstall
  "## Uninstall": TestPagesFromInstallToUninstall
  "## Uninstall without Helm": TestUninstall
  "## Delete the data": TestPagesFromInstallToUninstall

deploy/docs/kind.md:
  "## Load the image": "not run: it writes into the checkout; cmd/image tests the form of the archive"
  "## Install": "not run: it needs kind; TestPagesFromInstallToUninstall runs the same commands with another class"
  "## Reach a Gateway": "not run: it needs kind, and port-forward serves until Ctrl-C"

deploy/docs/security.md:
  "## Who may use the admin port": TestFirstLab

deploy/docs/gitops.md:
  "## Argo CD": TestPagesFromInstallToUninstall
  "### Install Fleetgate with Flux": "not run: it needs Flux, which TestMeasureFlux builds"

deploy/docs/quickstart.md:
  "# Quickstart": TestReadmeOnALaptop
  "## More examples": TestMoreExamples
  "## Check manifests without a server": TestReadmeOnALaptop

deploy/docs/local-kubernetes.md:
  "# Try it on Kubernetes, without Docker": TestFirstLab

deploy/docs/external-dns.md:
  "## Set it up": TestMeasureHostnames
  "## Take over a record": TestMeasureHostnames
  "## Change from the earlier flags": TestMeasureHostnames
  "## Rebuild the home cluster": TestMeasureHostnames
  "### Check that all hostnames are back": TestMeasureHostnames
  "### Allow deletions again": TestMeasureHostnames

deploy/docs/route53.md:
  "# Regions and weights on Route 53": "not run: they need an installation on AWS; TestMeasureRoute53 runs take-over.sh"

deploy/docs/failover.md:
  "## Turn on DNS": TestMeasureHostnames
  "## Deploy to both clusters": TestMeasureHostnames
  "## Let one cluster fail": TestMeasureHostnames
  "## Bring it back": TestMeasureHostnames
  "## Survive the loss of any cluster": TestMeasureDrill

deploy/docs/maintenance.md:
  "## Check what would be lost": TestMeasureClusterMaintenance
  "## Drain it": TestMeasureClusterMaintenance
  "## Upgrade it": TestMeasureClusterMaintenance
  "## Take it back": TestMeasureClusterMaintenance

deploy/docs/metrics.md:
  "## Scrape the replicas": TestPagesFromInstallToUninstall

deploy/docs/multi-cluster-services.md:
  "## Connect the pod networks": TestOperations
  "## Check it": TestMoreExamples

deploy/docs/monitoring.md:
  "## Set it up": TestMeasureMonitoring
  "### Member clusters": TestMeasureMonitoring

deploy/docs/performance.md:
  "## Measure it yourself": "not run: studies take minutes to hours; the tests of cmd/loadtest run short ones"

deploy/docs/faults.md:
  "## Run it": "not run: the study takes over an hour; TestSomeFaults runs some of its trials"

loadtest/README.md:
  "## The studies of tenants": "not run: they take minutes; make bench runs their quick forms"
  "## The long run": "not run: it takes hours; TestLongRunInShort runs its step"

deploy/docs/troubleshooting.md:
  "## Find the problem": TestPagesFromInstallToUninstall
  "## Look closer": TestReadmeOnALaptop
  "### No leader can be elected": "not run: it asks on a terminal; TestMeasureClusters runs recover without that"
  "## Report a bug": TestPagesFromInstallToUninstall

deploy/docs/backup.md:
  "## Take a backup": TestOperations
  "## Take one every day": TestOperations
  "## Restore on Kubernetes": TestOperations
  "## Back up and restore without Kubernetes": TestBackupOfDev

deploy/docs/keys.md:
  "## Rotate a key": TestOperations

deploy/docs/http-routing.md:
  "## Before you begin": TestTaskPages
  "## Match requests": TestTaskPages
  "## Redirect requests": TestTaskPages
  "## Rewrite URLs": TestTaskPages
  "## Modify request and response headers": TestTaskPages
  "## Allow cross-origin requests (CORS)": TestTaskPages
  "## Route to another namespace (ReferenceGrant)": TestTaskPages
  "## Share a Gateway between namespaces": TestTaskPages

deploy/docs/splitting.md:
  "## Split traffic by weight (canary)": TestTaskPages
  "## Mirror requests": TestTaskPages
  "## Session persistence (session affinity)": TestTaskPages

deploy/docs/timeouts-and-retries.md:
  "## Set a request timeout": TestTaskPages
  "## Retry failed requests": TestTaskPages

deploy/docs/backend-tls.md:
  "## Create test certificates": TestTaskPages
  "## Connect to a backend over TLS": TestTaskPages
  "## Present a client certificate (backend mTLS)": TestTaskPages

deploy/docs/protocols.md:
  "## Route gRPC calls (GRPCRoute)": TestTaskPages
  "## Forward TCP connections (TCPRoute)": TestTaskPages
  "## Pass TLS through (TLSRoute)": TestTaskPages
  "## Forward UDP datagrams (UDPRoute)": TestTaskPages

deploy/docs/client-certificates.md:
  "## Require a client certificate": TestTaskPages

deploy/docs/listeners.md:
  "## Terminate TLS": TestTaskPages
  "## Redirect HTTP to HTTPS, and enable HSTS": TestTaskPages
  "## Use a certificate from another namespace": TestTaskPages

deploy/docs/envoyfleet.md:
  "## Trust X-Forwarded-For": TestTaskPages

deploy/docs/tenants.md:
  "## A tenant": TestTaskPages

deploy/docs/external-processing.md:
  "## Send responses to a processor": TestTaskPages

deploy/docs/inference.md:
  "## Route to a pool": TestTaskPages

deploy/docs/inference-clusters.md:
  "## Export a pool": TestMeasureInference
  "## Route to all clusters": TestMeasureInference

deploy/docs/backends.md:
  "## Choose a load balancing algorithm": TestTaskPages
  "## Check health and limit load": TestTaskPages

deploy/docs/requests-and-responses.md:
  "## TrafficPolicy": TestTaskPages
  "## RouteFilter": TestTaskPages

deploy/docs/policies.md:
  "## Protect a route": TestTaskPages

deploy/docs/access-rules.md:
  "## Allow address ranges (IP allowlist)": TestTaskPages
  "## Allow and deny requests": TestTaskPages

deploy/docs/jwt.md:
  "## Require a token": TestTaskPages

deploy/docs/passwords.md:
  "## Require a password (basic auth)": TestTaskPages
  "## Require an API key": TestTaskPages

deploy/docs/forward-auth.md:
  "## Ask an HTTP server": TestTaskPages
  "## The ExternalAuth filter": TestTaskPages

deploy/docs/firewall.md:
  "## Protect a route": TestTaskPages
  "## Exempt a rule": TestTaskPages
  "### Protect all clusters": "not run: no lab has the firewall; the chart's tests give this output to an API server"

deploy/docs/rate-limits.md:
  "## Limit requests on each Envoy": TestTaskPages
  "## Count across proxies and clusters": "not run: the local Kubernetes has no images of the service and of Valkey"

deploy/docs/gateway-api.md:
  "## Experimental channel": "not run: the labs keep the standard CRDs; fleetgate dev validates with these files"

deploy/docs/own-envoys.md:
  "## Start one": "not run: it needs another machine; the tests of cmd/proxy start an Envoy with such a bootstrap"

deploy/docs/plan.md:
  "*": "not run: they read the user's repository and logs; TestPlanInCI runs the same forms"

deploy/docs/release.md:
  "## Install the command line": "not run: it needs a published release; TestArchive and TestMeasureGoInstall install a local one"
  "## Make a release": "not run: it tags the repository and pushes an image; TestMeasureRelease builds a release"
  "## Verify a release": "not run: it needs the files of a release, which take a quarter of an hour to build"

deploy/docs/upgrade.md:
  "## Check first": TestPagesFromInstallToUninstall
  "## Upgrade": TestMeasureUpgradeWithPolicies
  "## With Helm": TestPagesFromInstallToUninstall
  "## Finish": TestMeasureUpgradeWithPolicies
  "## Go back": TestMeasureUpgrade # only in make measure
  "## After the upgrade is finished": TestMeasureUpgrade # only in make measure
  "## From v0.1.0": TestMeasureUpgradeOfTheFirstRelease

deploy/docs/upgrade-clusters.md:
  "## Member clusters and edge replicas": TestOperations
  "## Envoys": TestOperations
  "### When a rollout stops": TestOperations

deploy/docs/from-envoy-gateway.md:
  "*": "not run: it needs Envoy Gateway; TestMeasureConversion converts a cluster, applies the result and waits for it"
