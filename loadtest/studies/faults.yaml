# Real replicas, Envoys, an edge replica and two member clusters get faults of disks, links, processes and clocks,
# alone and in pairs, under steady changes and checked requests. It needs root. deploy/docs/faults.md has the method and
# all fields, which --set overrides.
about: Do requests and changes stay right during real faults, also two at once, and does everything heal?
steps:
- faults: {count: 500, rigs: 3}
quick:
- faults: {count: 3, rigs: 3, kinds: [disk-full, partition, power-cut], optional: true}
