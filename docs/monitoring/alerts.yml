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
      - alert: CoterieNoQuorum
        expr: max by (cluster) (coterie_quorum * on (instance) group_left (cluster) coterie_node_info) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has lost its quorum"
          description: "No node can reach a majority of the voters, so locks, writes and jobs are unavailable. Start the missing voters or repair the network."
      - alert: CoterieNoneMayFail
        expr: min by (cluster) ((coterie_may_fail == 0 and coterie_voters >= 3) * on (instance) group_left (cluster) coterie_node_info) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} will lose its quorum if one more voter fails"
          description: "Start or replace the missing nodes. `coterie status --replaceable` lists them."
      - alert: CoterieNodeNotReady
        expr: coterie_ready == 0 unless on (instance) coterie_node_state{state=~"passive|passivating|stopping"}
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} is running but not ready"
          description: "Run `coterie status` on that node to see the reason."
      - alert: CoterieSeveralClusters
        expr: coterie_other_clusters > 0
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.instance }} has found another cluster with the same name"
          description: "The clusters share no state, so a lock can have a holder in each. Run `coterie status` to see both clusters and the fix."
      - alert: CoterieWarnings
        expr: coterie_warnings > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} has {{ $value }} warnings"
          description: "Run `coterie status` on that node to see each warning and its fix."
      - alert: CoterieLeaderChanges
        expr: sum by (cluster) (increase(coterie_raft_elections_won_total[10m]) * on (instance) group_left (cluster) coterie_node_info) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} had {{ $value }} leader elections in 10 minutes"
          description: "The network between the voters may be unreliable, or their disks may be slow. Run `coterie doctor` to check both."
      - alert: CoterieQueueBehind
        expr: max by (cluster, queue) (coterie_queue_warning * on (instance) group_left (cluster) coterie_node_info) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The backlog of queue {{ $labels.queue }} in cluster {{ $labels.cluster }} exceeds its length or age threshold"
          description: "Run `coterie queue list` to check that the queue has workers. Add workers, or raise `--warn-length` and `--warn-age` with `coterie queue set`."
      - alert: CoterieEntriesAside
        expr: max by (cluster, queue) (coterie_queue_aside * on (instance) group_left (cluster) coterie_node_info) > 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Queue {{ $labels.queue }} in cluster {{ $labels.cluster }} has {{ $value }} dead letters"
          description: "Run `coterie queue show` to see their errors. Retry them with `coterie queue retry`, or delete them with `coterie queue remove`."
