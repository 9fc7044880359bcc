# For each TestMeasure* that CI skips: the test that runs its steps in a small form, or "not run: REASON".
# All others run with small sizes unless FLEETGATE_MEASURE is 1.

TestMeasureApplicationsFindFaults: TestMeasureApplications # with this code as the candidate
TestMeasureClusterMaintenance: TestMeasureHostnames # drains clusters and takes them back, but upgrades none
TestMeasureCommandsTellTheTruth: TestCommandsTellTheTruth
TestMeasureDrill: TestMeasureVoters # without DNS; TestMeasureHostnames kills a cluster that has no voter
TestMeasureEdgeReplicasOfClusterAdd: TestEdgeReplicasThatDoNotStart # without pods, and with one copy
TestMeasureEdgeReplicasWithoutTheirAPIServer: TestEdgeReplicasAreFedWhileTheirAPIServerIsDown # without clusters
TestMeasureEnvoysThatReachNoReplica: TestAGatewayLearnsOfItsUnconnectedPods # without a cluster
TestMeasureFlippedBits: TestFlippedBits
TestMeasureHelmUpgrade: TestReleases # without pods; TestMeasureUpgradeWithPolicies sends requests, without Helm
TestMeasureKeysOfVoters: TestMeasureVoters # rotates one key, and restarts no voter
TestMeasureMemberOutages: TestMeasureClusters # loses the home cluster, but not the edge replicas
TestMeasureOldestVersions: TestFirstLab # on the newest versions
TestMeasurePairs: TestPairs
TestMeasurePlanTellsTheFuture: TestPlanTellsTheFuture
TestMeasureReplacingEastWestGateways: TestReplacingAnEastWestGateway # without pods and load balancers
TestMeasureRequestsToALostNodeHang: TestSilenceEndsOnlyWhatIsLost # only with the requests that end
TestMeasureRestore: TestOperations # without a cluster that a Secret registers
TestMeasureRoute53: TestRegionsChooseTheRecords # without external-dns and moto, which would be a large download
TestMeasureStatusDuringAnUpgrade: "not run: on a loaded machine, a slow step rightly becomes a problem"
TestMeasureStatusDuringRestarts: "not run: on a loaded machine, a slow step rightly becomes a problem"
TestMeasureUpgrade: TestMeasureUpgradeWithPolicies # from the last release
TestMeasureUpgradeDuringAHold: TestRandomHoldsOutlastRestarts # with this code alone, and a simulated API server
TestMeasureUpgradeOfALargeGroupWithOneWriter: TestMeasureUpgradeOfALargeGroup # from the last release
TestMeasureUpgradeOverARelease: TestMeasureUpgradeWithPolicies # from the last release
TestMeasureUpgradeWithImports: TestOperations # in a new installation
TestMeasureVotersAfterClusterAdd: TestAnEdgeReplicaFollowsTheVoterOfItsCluster # without clusters
TestMeasureBrakeBehindEdgeReplicas: TestAGlobalPolicyOnTrialCountsOnlyItsNewRefusals # with their records alone
TestMeasureZones: TestRuleThatSpreadsVoters # without a scheduler

# These check before they skip that their faults still fit the source.
TestMeasureComparison: "not run: it compiles the program for each fault, and needs an idle machine"
TestMeasureMistakesFindFaults: "not run: it compiles the tests for each fault"
TestMeasureRemovalsAreFound: "not run: it compiles a changed copy of the tree"
TestMeasureRequestsFindFaults: "not run: it compiles the tests for each fault"
TestMeasureResponsesFindFaults: "not run: it compiles the tests for each fault"
TestMeasureSeededFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededHandOverFault: "not run: it compiles the simulation for each fault"
TestMeasureSeededLastingFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededLevelFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededNonVoterFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededOneWayFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededProgressFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededServingFaults: "not run: it compiles the simulation for each fault"
TestMeasureSeededShardFaults: "not run: it compiles the simulation for each fault"
TestMeasureStudiesShowFaults: "not run: it compiles the program with faults, and runs every study"

# These download or build other programs.
TestMeasureContour: "not run: it builds Contour"
TestMeasureConversion: "not run: it builds Envoy Gateway; it reads its cases before it skips"
TestMeasureEnvoyGateway: "not run: it builds Envoy Gateway"
TestMeasureFlux: "not run: it builds two controllers of Flux; TestNoSymbolicLinks guards what it found"
TestMeasureGoInstall: "not run: it compiles in a new module cache; TestModuleCanBeInstalled checks go.mod"
TestMeasureHTTPSGuide: "not run: it builds cert-manager and Pebble; it checks the page before it skips"
TestMeasureInference: "not run: it builds llm-d's picker; it reads its pages before it skips"
TestMeasureKeycloak: "not run: it downloads Keycloak and Java; it reads the page before it skips"
TestMeasureKyverno: "not run: it builds Kyverno"
TestMeasureMetalLB: "not run: it builds MetalLB"
TestMeasureMonitoring: "not run: it downloads the Prometheus Operator; TestDashboardsUseKnownMetrics checks its queries"
TestMeasureNoAlertDuringChurn: "not run: it downloads the Prometheus Operator, and a busy machine would fire alerts"
TestMeasureFirewallWithRealClients: "not run: it downloads the servers and clients of TestMeasureRecipes"
TestMeasureRecipes: "not run: it downloads a registry, skopeo, SeaweedFS and boto3"
TestMeasureRelease: "not run: it compiles for four platforms; TestArchive builds one archive"
TestMeasureSearch: "not run: it downloads MkDocs; TestLinks and TestIndexListsEveryPage check the pages"
TestMeasureUpgradeOfTheFirstRelease: "not run: it builds a third release, for a cluster of its own"

# These need clusters of their own.
TestMeasureAnotherNamespace: "not run: it needs two clusters with an installation in another namespace"
TestMeasureClustersUnderLoad: "not run: it needs four clusters, and loses one"
TestMeasureHomeComesBack: "not run: it needs two clusters, and stops one"
TestMeasureFaultsFindKnownStalls: "not run: it waits for five stalls of an earlier release, for a minute each"
TestMeasureDNSSettingsWithVoters: "not run: it needs three more clusters with voters"
TestMeasureDrillFindsOldRecords: "not run: it needs three more clusters with voters"
TestMeasureDrillFindsTheLostHome: "not run: it needs three clusters with an earlier release"
TestMeasureHostnamesFindFaults: "not run: it needs three clusters with an earlier release"
