# Alerts for Prometheus 2.26 or later. They work with the metrics of a host's workers (gossip_pool_all_metrics), of a
# single node, or of an agent. Scrape at least once a minute. operations/operations.md in the manual has the procedures that the
# alerts mention.
#
# All workers of a host see the same trouble, so each rule drops the label worker, and fires once for the host.
groups:
  - name: gossip-hosts
    rules:
      # It waits two minutes for each seed host, so that a reboot or a rolling update doesn't raise it.
      #
      # A host's series ends when the host returns. Federation doesn't pass that on, so the rule also ignores old samples.
      - alert: GossipHostMissing
        expr: |
          max without (worker) (gossip_pool_seed_host_missing > 0 and time() - timestamp(gossip_pool_seed_host_missing) < 75)
            or max without (worker) (gossip_pool_seeds_unresolved) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} finds no worker on the seed host {{ $labels.seed_host }}, or cannot resolve a name'
          description: gossip members names the host. Start its workers, or retire it.
      # If you build your own node with seeds, and it may run alone, it needs ready_timeout or a call of wait_ready.
      #
      # A worker that hasn't joined the others appears only in the scrapes that it answers itself. So the rule uses its last
      # value for three minutes. The alert waits two minutes longer than that, in case the worker has ended.
      - alert: GossipNotReady
        expr: min without (worker) (last_over_time(gossip_pool_ready[3m])) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A worker on {{ $labels.instance }} is not ready'
          description: Its log and gossip members give the cause, such as too few hosts or another key.
      # This is the only alert when all hosts are down. It covers only targets that have served these metrics in the last
      # day. So it ends after a day, and never fires for a target that has never answered. To cover those, add an alert
      # on up == 0 for your job.
      - alert: GossipScrapeFails
        expr: up == 0 and on (job, instance) last_over_time(gossip_pool_ready[1d])
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} no longer serves its metrics'
          description: Start its workers. If you have retired the host, remove it from the targets.
      # Like GossipNotReady, it uses a worker's last value for three minutes.
      - alert: GossipIsolated
        expr: max without (worker) (last_over_time(gossip_pool_isolated[3m])) == 1
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: 'A node on {{ $labels.instance }} reaches no other member'
          description: Check its network and its key.
      - alert: GossipMembersLost
        expr: max without (worker) (gossip_pool_members_lost) > 0
        for: 2m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has lost members, which block a key rotation'
          description: gossip members names them. If they will not return, run gossip forget --app NAME HOST_IP.
      # The file of a large map is normally up to a minute old. If you have raised map_save_interval, add it to these 120 s.
      # A restart resets the age, so the rule also looks for failed saves.
      - alert: GossipMapNotSaved
        expr: |
          max without (worker) (gossip_pool_map_unsaved_age_seconds) > 120
            or sum without (worker, outcome) (rate(gossip_pool_map_saves_total{outcome="failed"}[3m])) > 0
        for: 4m
        labels: {severity: critical}
        annotations:
          summary: '{{ $labels.instance }} does not save the map'
          description: The disk of map_file is full, read-only or hangs.
      # It waits two minutes, because a worker that has missed a rotation usually takes the new key from its file by itself.
      - alert: GossipKeyFileMismatch
        expr: max without (worker) (gossip_pool_key_file_mismatch) > 0
        for: 2m
        labels: {severity: critical}
        annotations:
          summary: 'The key file of {{ $labels.instance }} does not match the keys in use'
          description: Do not restart its workers yet. Their log names a rescue copy of the keys, and operations/key-rotation.md in the manual has the steps.

  # A member whose handler is slow, fails or hangs still answers probes. If your handlers reject or decline requests in
  # normal operation, or your callers cancel them, leave out that outcome.
  - name: gossip-requests
    rules:
      - alert: GossipCallsFail
        expr: |
          sum without (worker, outcome) (rate(gossip_pool_topic_calls_total{outcome!="replied"}[3m]))
            / sum without (worker, outcome) (rate(gossip_pool_topic_calls_total[3m])) > 0.05
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: '{{ $value | humanizePercentage }} of the calls of {{ $labels.instance }} to {{ $labels.topic }} get no reply'
          description: gossip topics shows which servers are the cause.
      - alert: GossipTopicOverloaded
        expr: |
          sum without (worker, outcome) (rate(gossip_pool_topic_served_total{outcome=~"late|not_taken"}[3m]))
            / sum without (worker, outcome) (rate(gossip_pool_topic_served_total[3m])) > 0.05
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} answers {{ $labels.topic }} too late, or does not take its requests'
          description: gossip topics shows its queues. Add servers, or make the handler quicker.

  # Each of these happens now and then in a healthy pool, so it must last for ten minutes.
  - name: gossip-network
    rules:
      # The health score rises when a node's probes fail, and only successful probes lower it. A node without other members
      # keeps its score, so the rule leaves it out. Go's memberlist has these metrics too, except gossip_pool_ready.
      - alert: GossipUnhealthy
        expr: |
          max without (worker) (
            memberlist_health_score
              unless sum without (node_state) (memberlist_node_instances{node_state=~"alive|suspect"}) == 1
          ) > 0 and ignoring (worker) gossip_pool_ready
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'The probes of {{ $labels.instance }} fail'
          description: This host is slow, or its network is bad. Run gossip doctor --app NAME OTHER_HOST:7946 there.
      - alert: GossipSuspected
        expr: sum without (worker) (rate(gossip_pool_refutations_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'Other members keep suspecting {{ $labels.instance }}, although it is alive'
          description: Check its CPU limits and its network.
      - alert: GossipUdpBlocked
        expr: sum without (worker) (rate(gossip_pool_probes_saved_by_stream_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A member answers {{ $labels.instance }} only over TCP'
          description: Open the ports for UDP too. The log names the member.
      # An idle pool opens few connections, so this rule looks further back. It waits longer than that, so that one short
      # fault doesn't raise it.
      - alert: GossipTcpBlocked
        expr: sum without (worker) (rate(gossip_pool_tcp_failures_total[5m])) > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: 'A member answers {{ $labels.instance }} only over UDP'
          description: The two exchange no calls, publications or large values. Open the ports for TCP too, and check the MTU. The log names the member.
      - alert: GossipNameConflict
        expr: sum without (worker) (rate(gossip_pool_conflicts_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} sees two nodes with the same name'
          description: Give each node its own name. The log has their addresses.
      - alert: GossipRefusing
        expr: sum without (worker) (rate(gossip_pool_refused_total[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} refuses packets: {{ $labels.reason }}'
          description: A node has another key, label or protocol. The log has its address. Restart a worker that was paused during a key rotation.
      - alert: GossipDropping
        expr: sum without (worker) (rate(gossip_pool_dropped_total{reason=~".*_full|no_buffer"}[3m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: '{{ $labels.instance }} has reached a limit: {{ $labels.reason }}'
          description: reference/limits.md in the manual explains it.
      # A busy host delays a timer now and then. The rule fires above one such stall in two seconds.
      - alert: GossipStalled
        expr: max without (worker) (rate(gossip_pool_stalls_total[3m])) > 0.5
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: 'A process on {{ $labels.instance }} gets too little CPU time'
          description: Check its CPU limits, and whether the host swaps.
