# Prometheus alert rules. Scrape the --http address of every node under the job name "coterie".
groups:
  - name: coterie
    interval: 10s
    rules:
      # The nodes without a quorum whose cluster still has one.
      - record: coterie:isolated_node
        expr: |
          group by (cluster, instance, node) (coterie_node_info and on (instance) coterie_quorum == 0)
          and on (cluster) (coterie_node_info and on (instance) coterie_quorum == 1)
      # One series for each subject of a warning or a critical condition, however many nodes report it. An isolated node sees
      # the rest of the cluster as down, so its reports about the quorum and about other nodes are ignored.
      - record: coterie:condition
        expr: |
          group by (cluster, code, severity, subject_type, subject) (
            (
              coterie_condition_subjects{severity!="notice"}
              unless (coterie_condition_subjects{code="no_quorum"} and on (instance) coterie:isolated_node)
              unless (
                coterie_condition_subjects{subject_type="node", subject!=""} and on (instance) coterie:isolated_node
                unless on (instance, subject) label_replace(coterie:isolated_node, "subject", "$1", "node", "(.*)")
              )
            ) * on (instance) group_left (cluster) coterie_node_info
          )
      # The same series, which stay at 0 for a while after their condition has ended.
      - record: coterie:recent_condition
        expr: coterie:condition or 0 * max_over_time(coterie:condition[5m])

      - alert: CoterieNodeDown
        expr: up{job="coterie"} == 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
          description: "If the node is down, other nodes take over its jobs and locks. Check the machine, and run `coterie why NODE` on another node."
      # A node that restarts between two scrapes is never seen as down, but it counts its starts.
      - alert: CoterieNodeFlapping
        expr: changes(coterie_node_starts[15m]) >= 3 or resets(up{job="coterie"}[15m]) >= 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.instance }} restarted or could not be scraped {{ $value }} times in 15 minutes"
          description: "Read the node's log for the reason of each exit, and check the machine for out-of-memory kills and network faults."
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
      - alert: CoterieNodeIsolated
        expr: coterie:isolated_node and on (instance) coterie_conditions{code="no_quorum"} > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} has no contact with the quorum of cluster {{ $labels.cluster }}"
          description: "The other nodes keep working, but clients of this node cannot write. Run `coterie status` and `coterie doctor` there."
      - alert: CoterieCriticalCondition
        expr: coterie:condition{severity="critical"}
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has the critical condition {{ $labels.code }}{{ with $labels.subject }}: {{ $labels.subject_type }} {{ . }}{{ end }}"
          description: "Run `coterie status` on each node to see the details and the remedy."
      - alert: CoterieCondition
        expr: coterie:condition{severity="warning", code!="only_copy"}
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} has the condition {{ $labels.code }}{{ with $labels.subject }}: {{ $labels.subject_type }} {{ . }}{{ end }}"
          description: "Run `coterie status` to see the details and the remedy."
      - alert: CoterieOnlyCopy
        expr: min by (cluster) ((coterie_only_copy_since_timestamp_seconds > 0) * on (instance) group_left (cluster) coterie_node_info)
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "One disk has had the only copy of new writes to cluster {{ $labels.cluster }} since {{ $value | humanizeTimestamp }}"
          description: "If the voter's disk fails, those writes are lost. Start, reconnect or repair another member, and take a snapshot if that takes long."
      # Each recovery resets the timers of the rules above, so this one counts the recoveries.
      - alert: CoterieRecurringCondition
        expr: max without (severity) (resets(coterie:recent_condition[30m])) >= 3
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} had the condition {{ $labels.code }} {{ $value }} times in 30 minutes{{ with $labels.subject }}: {{ $labels.subject_type }} {{ . }}{{ end }}"
          description: "The fault comes and goes, so `coterie status` may not show it now. Read the nodes' logs, and run `coterie doctor`."
      - alert: CoterieNoneMayFail
        expr: min by (cluster) ((coterie_may_fail == 0 and coterie_voters >= 3) * on (instance) group_left (cluster) coterie_node_info) == 0
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "Cluster {{ $labels.cluster }} will lose its quorum if one more voter fails"
          description: "Start or replace the missing nodes. `coterie status --replaceable` lists them."
      # This follows the notice token_expiry, but ignores tokens that live for a week or less, to the nearest hour.
      - alert: CoterieTokenExpiry
        expr: |
          group by (cluster, token) (
            (
              coterie_token_expiry_timestamp_seconds - time() < clamp_max(coterie_token_lifetime_seconds / 3, 30 * 86400)
              and round(coterie_token_lifetime_seconds, 3600) > 7 * 86400
            ) * on (instance) group_left (cluster) coterie_node_info
          )
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The API token {{ $labels.token }} of cluster {{ $labels.cluster }} expires soon or has expired"
          description: "Give its applications a token with a new name, and then remove this one. `coterie token list` shows the expiry."
      - alert: CoterieLeaderChanges
        expr: round(sum by (cluster) (increase(coterie_raft_elections_won_total[10m]) * on (instance) group_left (cluster) coterie_node_info)) > 3
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.cluster }} had {{ $value }} leader elections in 10 minutes"
          description: "The network between the voters may be unreliable, or their disks may be slow. Run `coterie doctor` to check both."
