# Prometheus alert rules. Scrape the --http address of every node under the job name "coterie".
groups:
  - name: coterie
    rules:
      - alert: CoterieNodeDown
        expr: up{job="coterie"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "If the node is down, other nodes take over its jobs and locks. Check the machine, and run `coterie why NODE` on another node."
      # Without any node, the other rules have no data. The first part finds a cluster whose nodes are still targets but no longer
      # respond. The second part covers outages of more than a day, and targets that have disappeared from service discovery.
      - alert: CoterieAllNodesDown
        expr: |
          (
            group by (cluster) (last_over_time(coterie_node_info[1d]) and on (instance) up{job="coterie"} == 0)
            unless group by (cluster) (coterie_node_info)
          )
          or on () absent(up{job="coterie"} == 1)
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No node{{ with $labels.cluster }} of cluster {{ . }}{{ end }} can be scraped"
          description: "If all nodes are down, locks, writes and jobs are unavailable. Start the nodes, or check the network and the scrape configuration."
      - alert: CoterieCriticalCondition
        expr: max by (cluster, code) (coterie_conditions{severity="critical"} * on (instance) group_left (cluster) coterie_node_info) > 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has the critical condition {{ $labels.code }}"
          description: "Run `coterie status` on each node to see the details and the remedy."
      - alert: CoterieCondition
        expr: max by (cluster, code) (coterie_conditions{severity="warning"} * on (instance) group_left (cluster) coterie_node_info) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has the condition {{ $labels.code }}"
          description: "Run `coterie status` to see the details and the remedy."
      - alert: CoterieNoneMayFail
        expr: min by (cluster) ((coterie_may_fail == 0 and coterie_voters >= 3) * on (instance) group_left (cluster) coterie_node_info) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} will lose its quorum if one more voter fails"
          description: "Start or replace the missing nodes. `coterie status --replaceable` lists them."
      - alert: CoterieLeaderChanges
        expr: sum by (cluster) (increase(coterie_raft_elections_won_total[10m]) * on (instance) group_left (cluster) coterie_node_info) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} had {{ $value }} leader elections in 10 minutes"
          description: "The network between the voters may be unreliable, or their disks may be slow. Run `coterie doctor` to check both."
